{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  {{- with .Values.metrics.podMonitor.labels }}
  labels:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    matchLabels:
      {{ include "needletail.selector" . }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      # The labels that the alert rules and the dashboard use.
      relabelings:
        - {targetLabel: job, replacement: needletail}
        - {targetLabel: cluster, replacement: "{{ .Release.Namespace }}/{{ .Release.Name }}"}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.tls.secret }}
      scheme: https
      tlsConfig:
        # Prometheus connects to the pod's address. All pods share the certificate with this name.
        serverName: {{ .Release.Name }}-0.{{ .Release.Name }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
        ca:
          secret: {name: {{ quote .Values.tls.secret }}, key: {{ quote .Values.tls.caKey }}}
      {{- end }}
      {{- with .Values.metrics.podMonitor.secret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
