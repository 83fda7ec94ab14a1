{{- with .Values.external.addresses }}
# Outside the pod template, so that another broker's address does not restart the running ones.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-external
data:
  {{- range $ordinal, $address := . }}
  {{ quote $ordinal }}: {{ quote $address }}
  {{- end }}
{{- end }}
