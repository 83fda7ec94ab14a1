# Tests for the alerts that wait for hours or days. At one evaluation a minute they would take too long.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - name: NeedletailCompactionBlocked fires on the affected node only
    interval: 1h
    input_series:
      - {series: 'broker_compaction_blocked_partitions{job="needletail", cluster="a", instance="a1"}', values: 0 2x10}
      - {series: 'broker_compaction_blocked_partitions{job="needletail", cluster="b", instance="b1"}', values: 0x10}
    alert_rule_test:
      - {alertname: NeedletailCompactionBlocked, eval_time: 5h, exp_alerts: []}
      - alertname: NeedletailCompactionBlocked
        eval_time: 7h
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "Tombstones cannot expire on a1."
              description: "Start or remove the absent broker."
  - name: NeedletailUpgradeNotFinalized fires, but not while a node has the old binary
    interval: 1h
    input_series:
      - {series: 'broker_metadata_version_max{job="needletail", cluster="a", instance="a1"}', values: 5x170}
      - {series: 'cluster_metadata_version{job="needletail", cluster="a", instance="a1"}', values: 4x170}
      - {series: 'broker_metadata_version_max{job="needletail", cluster="b", instance="b1"}', values: 5x170}
      - {series: 'cluster_metadata_version{job="needletail", cluster="b", instance="b1"}', values: 4x170}
      - {series: 'broker_metadata_version_max{job="needletail", cluster="b", instance="b2"}', values: 4x170}
      - {series: 'cluster_metadata_version{job="needletail", cluster="b", instance="b2"}', values: 4x170}
    alert_rule_test:
      - {alertname: NeedletailUpgradeNotFinalized, eval_time: 6d, exp_alerts: []}
      - alertname: NeedletailUpgradeNotFinalized
        eval_time: 169h
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "Every node supports a newer metadata.version."
              description: "Run 'needletail cluster upgrade --finalize'."
