# Load from four pods, for the cluster of kubernetes.yaml. docs/reference/benchmarking.md explains the results.
#
#   kubectl create configmap bench --from-file=workload.yaml --from-literal=start=$(($(date +%s) + 120))
#   kubectl create -f bench-job.yaml
#
# Every pod must be running before the start time. Delete the Job and the ConfigMap before the next run.
apiVersion: batch/v1
kind: Job
metadata:
  name: bench
spec:
  completionMode: Indexed
  # Both must equal --generators.
  completions: 4
  parallelism: 4
  # A retry would miss the start time, and one failed pod must not stop the others.
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: bench
          image: localhost/needletail:latest
          imagePullPolicy: IfNotPresent
          args:
            - bench
            - run
            - /bench/workload.yaml
            - --bootstrap=needletail:9092
            - --generators=4
            - --generator-index=$(JOB_COMPLETION_INDEX)
            - --start-at=$(START)
            - --json=-
          env:
            - name: START
              valueFrom:
                configMapKeyRef: {name: bench, key: start}
          resources:
            requests: {cpu: "1", memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: workload, mountPath: /bench}
      volumes:
        - name: workload
          configMap: {name: bench}
