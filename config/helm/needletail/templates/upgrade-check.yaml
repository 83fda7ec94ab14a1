{{- $seconds := include "needletail.stopCheckSeconds" . | int }}
{{- if and .Release.IsUpgrade $seconds }}
{{- $bootstrap := list }}
{{- range until (int .Values.voters) }}
  {{- $bootstrap = append $bootstrap (printf "%s-%d.%s-brokers.%s.svc.%s:9092" $.Release.Name . $.Release.Name $.Release.Namespace $.Values.clusterDomain) }}
{{- end }}
# A parallel StatefulSet restarts a pod although a lower one is down, and removes pods that still have replicas.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-can-stop
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ .Release.Name }}-can-stop
    spec:
      restartPolicy: Never
      {{- include "needletail.podSettings" . | nindent 6 }}
      {{- /* It may hold the pull secrets. One that this upgrade creates does not exist yet. */}}
      {{- if and (.Values.serviceAccount).name (not (.Values.serviceAccount).create) }}
      serviceAccountName: {{ quote .Values.serviceAccount.name }}
      {{- end }}
      containers:
        - name: can-stop
          {{- include "needletail.containerSettings" . | nindent 10 }}
          args:
            - cluster
            - can-stop
            - --each
            - --remove-from={{ .Values.replicas }}
            {{- include "needletail.stopCheckOptions" . | nindent 12 }}
          env:
            - name: NEEDLETAIL_BOOTSTRAP
              value: {{ join "," $bootstrap }}
            {{- with .Values.sasl.secret }}
            - name: KAFKA_INTER_BROKER_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: broker-password}
            {{- end }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
      {{- with .Values.tls.secret }}
          volumeMounts:
            - {name: tls, mountPath: /etc/needletail/tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: {{ quote . }}
      {{- end }}
{{- end }}
