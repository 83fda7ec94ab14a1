{{/* The container's `env`. A variable can refer only to earlier ones. */}}
{{- define "needletail.environment" -}}
- name: CLUSTER_ID
{{- if .Values.clusterId }}
  value: {{ quote .Values.clusterId }}
{{- else }}
  valueFrom:
    configMapKeyRef: {name: {{ .Release.Name }}, key: cluster-id}
{{- end }}
- name: KAFKA_NODE_ID
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
- name: POD_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: DOMAIN
  value: {{ .Release.Name }}-brokers.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}
- name: BROKER_HOST
  value: {{ .Release.Name }}-$(KAFKA_NODE_ID).$(DOMAIN)
- name: NEEDLETAIL_BOOTSTRAP
  value: $(BROKER_HOST):9092

{{- if .Values.zones.enabled }}
- name: ZONE
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['topology.kubernetes.io/zone']
{{- end }}

{{- with $secret := .Values.sasl.secret }}
{{- range $variable, $user := dict "INTER_BROKER_USER" "broker" "CONTROLLER_USER" "broker" "CLIENT_USERS" "admin" }}
- name: KAFKA_{{ $variable }}
  value: {{ $user }}
- name: KAFKA_{{ replace "USER" "PASSWORD" $variable }}
  valueFrom:
    secretKeyRef: {name: {{ quote $secret }}, key: {{ $user }}-password}
{{- end }}
{{- end }}

{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}

{{- $own := include "needletail.properties" . | fromYaml }}
{{- $all := mergeOverwrite (deepCopy $own) .Values.config }}
{{- /* The brokers depend on the chart's entries in these lists. */}}
{{- range $name, $separator := dict "super.users" ";" "config.providers" "," }}
{{- if hasKey $own $name }}
{{- $entries := concat (get $own $name | splitList $separator) (get $all $name | splitList $separator) }}
{{- $_ := set $all $name ($entries | compact | uniq | join $separator) }}
{{- end }}
{{- end }}
{{- range $name, $value := $all }}
- name: KAFKA_{{ $name | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  {{- /* Without toJson, 604800000 would become 6.048e+08. The broker reads a backslash as an escape. */}}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | quote }}
{{- end }}
{{- end }}
