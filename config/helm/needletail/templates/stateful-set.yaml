{{- include "needletail.validate" . }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if .Values.metrics.annotations }}
  {{- $_ := set $annotations "prometheus.io/scrape" "true" }}
  {{- $_ := set $annotations "prometheus.io/port" "8080" }}
  {{- $_ := set $annotations "prometheus.io/scheme" (empty .Values.tls.secret | ternary "http" "https") }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}-brokers
  replicas: {{ .Values.replicas }}
  # The first voter cannot become ready alone. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{ include "needletail.selector" . }}
  template:
    metadata:
      labels:
        {{ include "needletail.selector" . }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A controlled shutdown takes at most 25 s.
      terminationGracePeriodSeconds: 40
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $field }}:
        {{- toYaml $value | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              {{ include "needletail.selector" . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{ include "needletail.selector" . }}
      containers:
        - name: broker
          image: {{ .Values.image }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          args: [start, --env]
          env:
            {{- include "needletail.environment" . | nindent 12 }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 8080}
            {{- if .Values.external.addresses }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # Allows 30 minutes for recovering the logs and waiting for a quorum.
          # Neither of these two uses /health, which fails on a full disk: a restart frees no space.
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            failureThreshold: 6
          # Passes once the broker is back in the ISR of its partitions, which paces a rolling update.
          readinessProbe:
            httpGet: {path: /ready, {{ if .Values.tls.secret }}scheme: HTTPS, {{ end }}port: http}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
      {{- with .Values.tls.secret }}
            - {name: tls, mountPath: /etc/needletail/tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: {{ quote . }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.storage.size }}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
