apiVersion: v2
name: needletail
description: A Kafka-compatible commit-log broker
type: application
version: 0.1.0
# The node id comes from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
