{{/* `helm upgrade --reuse-values` does not read the defaults of new values. */}}
{{- define "needletail.stopCheckSeconds" }}
{{- hasKey .Values "stopCheckSeconds" | ternary .Values.stopCheckSeconds 240 }}
{{- end }}

{{/* The options of `cluster can-stop` in both checks. The address comes from NEEDLETAIL_BOOTSTRAP. */}}
{{- define "needletail.stopCheckOptions" -}}
- --accept-unavoidable
- --wait
- --timeout={{ include "needletail.stopCheckSeconds" . }}s
{{- with .Values }}
{{- if or .tls.secret .sasl.secret }}
- -Xsecurity.protocol={{ if .sasl.secret }}SASL_{{ end }}{{ empty .tls.secret | ternary "PLAINTEXT" "SSL" }}
{{- end }}
{{- if .tls.secret }}
- -Xssl.keystore.location=/etc/needletail/tls/{{ .tls.keystoreKey }}
- -Xssl.truststore.location=/etc/needletail/tls/{{ .tls.caKey }}
{{- end }}
{{- if .sasl.secret }}
- -Xconfig.providers=env
- -Xsasl.mechanism=SCRAM-SHA-512
- -Xsasl.username=broker
- -Xsasl.password=${env:KAFKA_INTER_BROKER_PASSWORD}
{{- end }}
{{- end }}
{{- end }}
