# Gives each broker a stable name. Voters must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-brokers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{ include "needletail.selector" . }}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 8080}
---
# The bootstrap address for clients: {{ .Release.Name }}:9092.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  # Full disks or a lost quorum make all pods unready, while they still serve reads.
  publishNotReadyAddresses: true
  selector:
    {{ include "needletail.selector" . }}
  ports:
    - {name: kafka, port: 9092}
