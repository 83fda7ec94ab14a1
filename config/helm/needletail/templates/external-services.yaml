{{- range $ordinal, $address := .Values.external.addresses }}
{{- $port := splitList ":" $address | last }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $ordinal }}-external
  {{- with $.Values.external.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.external.type }}
  # A broker can lead some partitions while it still catches up on others.
  publishNotReadyAddresses: true
  selector:
    {{ include "needletail.selector" $ }}
    apps.kubernetes.io/pod-index: {{ quote $ordinal }}
  ports:
    - name: external
      port: {{ $port }}
      targetPort: external
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
