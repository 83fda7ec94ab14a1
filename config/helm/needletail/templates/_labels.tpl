{{/* A StatefulSet's selector is immutable, so another label here would break every upgrade. */}}
{{- define "needletail.selector" -}}
app.kubernetes.io/name: {{ .Release.Name }}
{{- end }}
