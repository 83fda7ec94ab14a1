# Tests for alerts.yml. Each alert is checked before it fires and while it fires, beside series that must not fire it.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: NeedletailNodeDown fires, but not for a short restart or another job
    interval: 1m
    input_series:
      - {series: 'up{job="needletail", cluster="a", instance="a1"}', values: 1 0x10}
      - {series: 'up{job="needletail", cluster="b", instance="b1"}', values: 1 1 0 1x10}
      - {series: 'up{job="node", cluster="b", instance="b2"}', values: 0x10}
    alert_rule_test:
      - {alertname: NeedletailNodeDown, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "Prometheus cannot scrape a1."
              description: "Start the node, or check its http.listener."
  - name: NeedletailNodeFaulty fires once per node and cause, but not for a short fault
    interval: 1m
    input_series:
      - {series: 'cluster_node_fault{job="needletail", cluster="a", instance="a1", node_id="2", cause="disk"}', values: _ 1x10}
      - {series: 'cluster_node_fault{job="needletail", cluster="a", instance="a3", node_id="2", cause="disk"}', values: _ 1x10}
      - {series: 'cluster_node_fault{job="needletail", cluster="b", instance="b1", node_id="1", cause="clock"}', values: _ 1 stale}
    alert_rule_test:
      - {alertname: NeedletailNodeFaulty, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailNodeFaulty
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, node_id: "2", cause: disk}
            exp_annotations:
              summary: "Node 2 has a disk fault."
              description: "Run 'needletail cluster status', which names the disk, link or clock."
  - name: NeedletailNoQuorum fires, but not while one node has a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1 0x10}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1 0x10}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x30}
    alert_rule_test:
      - {alertname: NeedletailNoQuorum, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailNoQuorum
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: a}
            exp_annotations:
              summary: "The cluster has no metadata quorum."
              description: "Start the voters that the log names."
  - name: NeedletailOfflinePartitions fires once per cluster, and not for the frozen count of a node without a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x30}
      - {series: 'cluster_partitions_without_leader{job="needletail", cluster="a", instance="a1"}', values: 0 3x30}
      - {series: 'cluster_partitions_without_leader{job="needletail", cluster="a", instance="a2"}', values: 0 3x30}
      - {series: 'cluster_partitions_without_leader{job="needletail", cluster="b", instance="b1"}', values: 0x30}
      - {series: 'cluster_partitions_without_leader{job="needletail", cluster="b", instance="b2"}', values: 3x30}
    alert_rule_test:
      - {alertname: NeedletailOfflinePartitions, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailOfflinePartitions
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: a}
            exp_annotations:
              summary: "Partitions without a leader: 3."
              description: "Run 'needletail cluster status', and start the brokers that hold them."
  - name: NeedletailUnderMinISR fires once per cluster, and not for the frozen count of a node without a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x30}
      - {series: 'cluster_partitions_under_min_isr{job="needletail", cluster="a", instance="a1"}', values: 0 3x30}
      - {series: 'cluster_partitions_under_min_isr{job="needletail", cluster="a", instance="a2"}', values: 0 3x30}
      - {series: 'cluster_partitions_under_min_isr{job="needletail", cluster="b", instance="b1"}', values: 0x30}
      - {series: 'cluster_partitions_under_min_isr{job="needletail", cluster="b", instance="b2"}', values: 3x30}
    alert_rule_test:
      - {alertname: NeedletailUnderMinISR, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailUnderMinISR
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: a}
            exp_annotations:
              summary: "Partitions that reject acks=all: 3."
              description: "Run 'needletail cluster status', which names the missing brokers."
  - name: NeedletailLogDirOffline fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_log_dir_online{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 1 0x30}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 1x30}
    alert_rule_test:
      - {alertname: NeedletailLogDirOffline, eval_time: 0m, exp_alerts: []}
      - alertname: NeedletailLogDirOffline
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1, dir: "/data"}
            exp_annotations:
              summary: "/data on a1 has failed."
              description: "Repair or replace the disk, and restart the node."
  - name: NeedletailDiskNearlyFull fires, but not for a controller's small volume, a large one at 90% or a failed one
    interval: 1m
    input_series:
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 53687091200 4294967296x10}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 107374182400x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="a", instance="a2", dir="/data"}', values: 1610612736 805306368x10}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="a", instance="a2", dir="/data"}', values: 2147483648x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="a", instance="a2", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 3221225472x10}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 4294967296x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 107374182400x10}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 1073741824000x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="b", instance="b3", dir="/data"}', values: 0x10}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="b", instance="b3", dir="/data"}', values: 0x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b3", dir="/data"}', values: 0x200}
    alert_rule_test:
      - {alertname: NeedletailDiskNearlyFull, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailDiskNearlyFull
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1, dir: "/data"}
            exp_annotations:
              summary: "/data on a1 is nearly full."
              description: "Grow the volume, move partitions or shorten retention."
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a2, dir: "/data"}
            exp_annotations:
              summary: "/data on a2 is nearly full."
              description: "Grow the volume, move partitions or shorten retention."
  - name: NeedletailUncleanElection fires once per cluster, and not for an old one
    interval: 1m
    input_series:
      - {series: 'cluster_unclean_leader_elections_total{job="needletail", cluster="a", instance="a1"}', values: 0 0 1x10}
      - {series: 'cluster_unclean_leader_elections_total{job="needletail", cluster="a", instance="a2"}', values: 0 0 1x10}
      - {series: 'cluster_unclean_leader_elections_total{job="needletail", cluster="b", instance="b1"}', values: 1x10}
    alert_rule_test:
      - {alertname: NeedletailUncleanElection, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailUncleanElection
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: a}
            exp_annotations:
              summary: "An unclean leader election may have lost records."
              description: "Check that it was intended."
  - name: NeedletailUnresolvedTruncation fires until the records are replayed or dismissed
    interval: 1m
    input_series:
      - {series: 'broker_unresolved_truncations{job="needletail", cluster="a", instance="a1"}', values: 1x20 0x10}
      - {series: 'broker_unresolved_truncations{job="needletail", cluster="b", instance="b1"}', values: 0x30}
    alert_rule_test:
      - {alertname: NeedletailUnresolvedTruncation, eval_time: 25m, exp_alerts: []}
      - alertname: NeedletailUnresolvedTruncation
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 has saved truncated records that may have been acknowledged."
              description: "Run 'needletail cluster status', then replay or dismiss them."
  - name: NeedletailCommittedRecordsTruncated fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_committed_records_truncated_total{job="needletail", cluster="a", instance="a1"}', values: 0 5x30}
      - {series: 'broker_committed_records_truncated_total{job="needletail", cluster="b", instance="b1"}', values: 0x30}
    alert_rule_test:
      - {alertname: NeedletailCommittedRecordsTruncated, eval_time: 0m, exp_alerts: []}
      - alertname: NeedletailCommittedRecordsTruncated
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 truncated committed records."
              description: "Its log names the offsets, and whether they were saved."
  - name: NeedletailTruncationRefused fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_truncations_refused_total{job="needletail", cluster="a", instance="a1"}', values: 0 1x30}
      - {series: 'broker_truncations_refused_total{job="needletail", cluster="b", instance="b1"}', values: 0x30}
    alert_rule_test:
      - {alertname: NeedletailTruncationRefused, eval_time: 0m, exp_alerts: []}
      - alertname: NeedletailTruncationRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "A leader lacked committed records that a1 has."
              description: "Check the former leader's storage."
  - name: NeedletailUnrepairedCorruption fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_damaged_batches_lost_total{job="needletail", cluster="a", instance="a1"}', values: 0 1x30}
      - {series: 'broker_damaged_batches_lost_total{job="needletail", cluster="b", instance="b1"}', values: 0x30}
    alert_rule_test:
      - {alertname: NeedletailUnrepairedCorruption, eval_time: 0m, exp_alerts: []}
      - alertname: NeedletailUnrepairedCorruption
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 has corrupt batches that no replica could repair."
              description: "Locate the batches in its log, and skip them."
  - name: NeedletailNoTargets fires when the last target is gone
    interval: 1m
    input_series:
      - {series: 'up{job="needletail", cluster="a", instance="a1"}', values: 1x9 stale}
      - {series: 'up{job="node", cluster="b", instance="b1"}', values: 1x30}
    alert_rule_test:
      - {alertname: NeedletailNoTargets, eval_time: 9m, exp_alerts: []}
      - alertname: NeedletailNoTargets
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Prometheus has no Needletail target."
              description: "Put needletail in the name of the scrape job."
  - name: NeedletailUnderReplicated fires once per cluster, and not for the frozen count of a node without a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x30}
      - {series: 'cluster_partitions_under_replicated{job="needletail", cluster="a", instance="a1"}', values: 0 3x30}
      - {series: 'cluster_partitions_under_replicated{job="needletail", cluster="a", instance="a2"}', values: 0 3x30}
      - {series: 'cluster_partitions_under_replicated{job="needletail", cluster="b", instance="b1"}', values: 0x30}
      - {series: 'cluster_partitions_under_replicated{job="needletail", cluster="b", instance="b2"}', values: 3x30}
    alert_rule_test:
      - {alertname: NeedletailUnderReplicated, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailUnderReplicated
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "Under-replicated partitions: 3."
              description: "Run 'needletail cluster status'. This is expected during a reassignment."
  - name: NeedletailBrokerFenced fires once per cluster, and not for the frozen count of a node without a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 1x30}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x30}
      - {series: 'cluster_brokers_fenced{job="needletail", cluster="a", instance="a1"}', values: 0 3x30}
      - {series: 'cluster_brokers_fenced{job="needletail", cluster="a", instance="a2"}', values: 0 3x30}
      - {series: 'cluster_brokers_fenced{job="needletail", cluster="b", instance="b1"}', values: 0x30}
      - {series: 'cluster_brokers_fenced{job="needletail", cluster="b", instance="b2"}', values: 3x30}
    alert_rule_test:
      - {alertname: NeedletailBrokerFenced, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailBrokerFenced
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "Fenced brokers: 3."
              description: "Run 'needletail cluster status', or unregister those that were removed."
  - name: NeedletailNodeNotReady fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_ready{job="needletail", cluster="a", instance="a1"}', values: 1 0x30}
      - {series: 'broker_ready{job="needletail", cluster="b", instance="b1"}', values: 1x30}
    alert_rule_test:
      - {alertname: NeedletailNodeNotReady, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailNodeNotReady
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 is not ready."
              description: "Read the reasons at its /ready."
  - name: NeedletailNodeCutOff fires, but not when the whole cluster lacks a quorum
    interval: 1m
    input_series:
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a1"}', values: 1 0x10}
      - {series: 'cluster_has_controller{job="needletail", cluster="a", instance="a2"}', values: 1x10}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b1"}', values: 0x10}
      - {series: 'cluster_has_controller{job="needletail", cluster="b", instance="b2"}', values: 0x10}
    alert_rule_test:
      - {alertname: NeedletailNodeCutOff, eval_time: 2m, exp_alerts: []}
      - alertname: NeedletailNodeCutOff
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 cannot reach the quorum."
              description: "Check its connections to the voters' controller listeners."
  - name: NeedletailVoterUnreachable fires across a change of leader
    interval: 1m
    input_series:
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="a", instance="a1", voter="3"}', values: 0.1 60 stale}
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="a", instance="a2", voter="3"}', values: _ _ 20+60x10}
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="b", instance="b1", voter="3"}', values: 0.5x10}
    alert_rule_test:
      - {alertname: NeedletailVoterUnreachable, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailVoterUnreachable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, voter: "3"}
            exp_annotations:
              summary: "Voter 3 does not respond to the quorum leader."
              description: "Run 'needletail cluster status' before another voter fails."
  - name: NeedletailVoterLagging fires, but not for an unreachable voter
    interval: 1m
    input_series:
      - {series: 'quorum_voter_lag_seconds{job="needletail", cluster="a", instance="a1", voter="1"}', values: 0.2x10}
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="a", instance="a1", voter="1"}', values: 0.1x10}
      - {series: 'quorum_voter_lag_seconds{job="needletail", cluster="a", instance="a1", voter="2"}', values: 0+60x10}
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="a", instance="a1", voter="2"}', values: 0.1x10}
      - {series: 'quorum_voter_lag_seconds{job="needletail", cluster="a", instance="a1", voter="3"}', values: 0+60x10}
      - {series: 'quorum_voter_last_contact_seconds{job="needletail", cluster="a", instance="a1", voter="3"}', values: 0+60x10}
    alert_rule_test:
      - {alertname: NeedletailVoterLagging, eval_time: 5m, exp_alerts: []}
      - alertname: NeedletailVoterLagging
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, voter: "2"}
            exp_annotations:
              summary: "Voter 2 lags behind the metadata log."
              description: "Check its disk and network."
  - name: NeedletailFrequentElections fires, but not for a rolling restart
    interval: 1m
    input_series:
      - {series: 'quorum_leader_epoch{job="needletail", cluster="a", instance="a1"}', values: 1+1x40}
      - {series: 'quorum_leader_epoch{job="needletail", cluster="b", instance="b1"}', values: 1x9 2+1x5 7x30}
    alert_rule_test:
      - {alertname: NeedletailFrequentElections, eval_time: 20m, exp_alerts: []}
      - alertname: NeedletailFrequentElections
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "The quorum keeps electing leaders."
              description: "Check the voters' disks, network and CPU load."
  - name: NeedletailDiskFillingUp fires, but not for a slow decline or a failed disk
    interval: 1m
    input_series:
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 107374182400-107374182x200}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 214748364800x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="a", instance="a1", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 107374182400-10737418x200}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 214748364800x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b1", dir="/data"}', values: 1x200}
      - {series: 'broker_log_dir_available_bytes{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 107374182400x30 0x170}
      - {series: 'broker_log_dir_size_bytes{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 0x200}
      - {series: 'broker_log_dir_online{job="needletail", cluster="b", instance="b2", dir="/data"}', values: 0x200}
    alert_rule_test:
      - {alertname: NeedletailDiskFillingUp, eval_time: 30m, exp_alerts: []}
      - alertname: NeedletailDiskFillingUp
        eval_time: 90m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1, dir: "/data"}
            exp_annotations:
              summary: "/data on a1 will be full within a day."
              description: "Grow the volume, move partitions or shorten retention."
  - name: NeedletailSlowJournal fires, but not for rare slow writes, or the idle journal of a controller-only node
    interval: 1m
    input_series:
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="a", instance="a1", le="0.256", dir="/data"}', values: 0+90x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="a", instance="a1", le="0.512", dir="/data"}', values: 0+90x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="a", instance="a1", le="1.024", dir="/data"}', values: 0+100x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="a", instance="a1", le="+Inf", dir="/data"}', values: 0+100x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b1", le="0.256", dir="/data"}', values: 0+999x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b1", le="0.512", dir="/data"}', values: 0+999x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b1", le="1.024", dir="/data"}', values: 0+1000x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b1", le="+Inf", dir="/data"}', values: 0+1000x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b2", le="0.256", dir="/data"}', values: 0+0x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b2", le="0.512", dir="/data"}', values: 0+0x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b2", le="1.024", dir="/data"}', values: 0+0x30}
      - {series: 'broker_journal_sync_seconds_bucket{job="needletail", cluster="b", instance="b2", le="+Inf", dir="/data"}', values: 0+0x30}
    alert_rule_test:
      - {alertname: NeedletailSlowJournal, eval_time: 5m, exp_alerts: []}
      - alertname: NeedletailSlowJournal
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1, dir: "/data"}
            exp_annotations:
              summary: "Durable writes to /data on a1 are slow."
              description: "Check the disk and its load."
  - name: NeedletailHangingTransaction fires on the affected node only
    interval: 1m
    input_series:
      - {series: 'broker_open_transaction_seconds_max{job="needletail", cluster="a", instance="a1"}', values: 900 1300x30}
      - {series: 'broker_open_transaction_seconds_max{job="needletail", cluster="b", instance="b1"}', values: 900x30}
    alert_rule_test:
      - {alertname: NeedletailHangingTransaction, eval_time: 0m, exp_alerts: []}
      - alertname: NeedletailHangingTransaction
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "A transaction blocks read_committed consumers on a1."
              description: "Find and abort it with 'needletail transaction'."
  - name: NeedletailConsumerLag fires once per group
    interval: 1m
    input_series:
      - {series: 'group_lag_seconds{job="needletail", cluster="a", instance="a1", group="slow", topic="t", partition="0"}', values: 0 400x30}
      - {series: 'group_lag_seconds{job="needletail", cluster="a", instance="a1", group="slow", topic="t", partition="1"}', values: 0 500x30}
      - {series: 'group_lag_seconds{job="needletail", cluster="a", instance="a1", group="fast", topic="t", partition="0"}', values: 200x30}
    alert_rule_test:
      - {alertname: NeedletailConsumerLag, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailConsumerLag
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: slow}
            exp_annotations:
              summary: "Group slow is more than 5 minutes behind."
              description: "Run 'needletail group lag --partitions'. For a topic that the group has left, run 'needletail group delete-offsets'."
  - name: NeedletailConsumerLag ends when the group counts as abandoned
    interval: 1m
    input_series:
      - {series: 'group_lag_seconds{job="needletail", cluster="a", instance="a1", group="old", topic="t", partition="0"}', values: 604000x15 stale}
    alert_rule_test:
      - alertname: NeedletailConsumerLag
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: old}
            exp_annotations:
              summary: "Group old is more than 5 minutes behind."
              description: "Run 'needletail group lag --partitions'. For a topic that the group has left, run 'needletail group delete-offsets'."
      - {alertname: NeedletailConsumerLag, eval_time: 17m, exp_alerts: []}
  - name: NeedletailOffsetsEvicted fires for an hour
    interval: 1m
    input_series:
      - {series: 'broker_group_offsets_evicted_total{job="needletail", cluster="a", instance="a1"}', values: 0x5 50x70}
    alert_rule_test:
      - {alertname: NeedletailOffsetsEvicted, eval_time: 5m, exp_alerts: []}
      - alertname: NeedletailOffsetsEvicted
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 removed the offsets of abandoned groups to free memory."
              description: "Its log names them. Delete unused groups, or raise offsets.memory.max.bytes."
      - {alertname: NeedletailOffsetsEvicted, eval_time: 70m, exp_alerts: []}
  - name: NeedletailQueueBacklog fires only for an old task
    interval: 1m
    input_series:
      - {series: 'queue_oldest_waiting_seconds{job="needletail", cluster="a", instance="a1", group="bad", topic="t"}', values: 0 400x30}
      - {series: 'queue_oldest_waiting_seconds{job="needletail", cluster="a", instance="a1", group="good", topic="t"}', values: 200x30}
    alert_rule_test:
      - {alertname: NeedletailQueueBacklog, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailQueueBacklog
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: bad}
            exp_annotations:
              summary: "A task of group bad has waited more than 5 minutes."
              description: "Run 'needletail queue describe', and check the workers."
  - name: NeedletailDeadLettersBlocked fires, but not for a short delay
    interval: 1m
    input_series:
      - {series: 'queue_dead_letter_pending_tasks{job="needletail", cluster="a", instance="a1", group="bad", topic="t"}', values: 0 4x30}
      - {series: 'queue_dead_letter_pending_tasks{job="needletail", cluster="a", instance="a1", group="good", topic="t"}', values: 3x5 0x25}
    alert_rule_test:
      - {alertname: NeedletailDeadLettersBlocked, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailDeadLettersBlocked
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: bad}
            exp_annotations:
              summary: "Group bad cannot write its dead letters."
              description: "Check the dead-letter topic, and the log of the partition's leader."
  - name: NeedletailDeadTasks fires, but not for old ones
    interval: 1m
    input_series:
      - {series: 'queue_dead_tasks{job="needletail", cluster="a", instance="a1", group="bad", topic="t"}', values: 0x10 7x20}
      - {series: 'queue_dead_tasks{job="needletail", cluster="a", instance="a1", group="good", topic="t"}', values: 5x30}
    alert_rule_test:
      - {alertname: NeedletailDeadTasks, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailDeadTasks
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: bad}
            exp_annotations:
              summary: "Group bad has given up tasks."
              description: "See why with 'needletail queue tasks --dead', fix the cause, and run 'needletail queue redrive'."
  - name: NeedletailDeadTasks ends with a redrive, and fires for fewer tasks after it
    interval: 1m
    input_series:
      - {series: 'queue_dead_tasks{job="needletail", cluster="a", instance="a1", group="bad", topic="t"}', values: 5x5 9x4 0x5 2x10}
    alert_rule_test:
      - {alertname: NeedletailDeadTasks, eval_time: 13m, exp_alerts: []}
      - alertname: NeedletailDeadTasks
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: bad}
            exp_annotations:
              summary: "Group bad has given up tasks."
              description: "See why with 'needletail queue tasks --dead', fix the cause, and run 'needletail queue redrive'."
  - name: NeedletailTasksExpired fires, but not for an old loss
    interval: 1m
    input_series:
      - {series: 'queue_expired_tasks{job="needletail", cluster="a", instance="a1", group="bad", topic="t"}', values: 0x10 7x20}
      - {series: 'queue_expired_tasks{job="needletail", cluster="a", instance="a1", group="good", topic="t"}', values: 5x30}
    alert_rule_test:
      - {alertname: NeedletailTasksExpired, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailTasksExpired
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a, group: bad}
            exp_annotations:
              summary: "Tasks of group bad left the log unfinished."
              description: "Raise the topic's retention, or add workers."
  - name: NeedletailRepairedCorruption fires, but not for an old repair
    interval: 1m
    input_series:
      - {series: 'broker_damaged_batches_mended_total{job="needletail", cluster="a", instance="a1"}', values: 0 0 1x10}
      - {series: 'broker_damaged_batches_mended_total{job="needletail", cluster="b", instance="b1"}', values: 1x10}
    alert_rule_test:
      - {alertname: NeedletailRepairedCorruption, eval_time: 1m, exp_alerts: []}
      - alertname: NeedletailRepairedCorruption
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 repaired corrupt batches."
              description: "Check its disks."
  - name: NeedletailCertificateExpiring fires from 14 days before
    interval: 1m
    input_series:
      - {series: 'broker_tls_certificate_expiry_timestamp_seconds{job="needletail", cluster="a", instance="a1", listener="SSL"}', values: 1209900x30}
      - {series: 'broker_tls_certificate_expiry_timestamp_seconds{job="needletail", cluster="b", instance="b1", listener="SSL"}', values: 7776000x30}
    alert_rule_test:
      - {alertname: NeedletailCertificateExpiring, eval_time: 4m, exp_alerts: []}
      - alertname: NeedletailCertificateExpiring
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1, listener: SSL}
            exp_annotations:
              summary: "The certificate of SSL on a1 expires within 14 days."
              description: "Replace it."
  - name: NeedletailFailedLogins fires, but not for a few
    interval: 1m
    input_series:
      - {series: 'broker_authentication_failures_total{job="needletail", cluster="a", instance="a1"}', values: 0+60x30}
      - {series: 'broker_authentication_failures_total{job="needletail", cluster="b", instance="b1"}', values: 0+1x30}
    alert_rule_test:
      - {alertname: NeedletailFailedLogins, eval_time: 5m, exp_alerts: []}
      - alertname: NeedletailFailedLogins
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "Logins keep failing on a1."
              description: "Read the audit log."
  - name: NeedletailFileDescriptorsLow fires, but not for another program
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="needletail", cluster="a", instance="a1"}', values: 950x10}
      - {series: 'process_max_fds{job="needletail", cluster="a", instance="a1"}', values: 1000x10}
      - {series: 'process_open_fds{job="needletail", cluster="b", instance="b1"}', values: 500x10}
      - {series: 'process_max_fds{job="needletail", cluster="b", instance="b1"}', values: 1000x10}
      - {series: 'process_open_fds{job="node", cluster="b", instance="b2"}', values: 990x10}
      - {series: 'process_max_fds{job="node", cluster="b", instance="b2"}', values: 1000x10}
      - {series: 'broker_ready{job="needletail", cluster="a", instance="a1"}', values: 0x10}
      - {series: 'broker_ready{job="needletail", cluster="b", instance="b1"}', values: 1x10}
    alert_rule_test:
      - {alertname: NeedletailFileDescriptorsLow, eval_time: 4m, exp_alerts: []}
      - alertname: NeedletailFileDescriptorsLow
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 is running out of file descriptors."
              description: "Raise its open file limit, or find the clients that leak connections."
  - name: NeedletailLimitRefusesClients fires, but not for an old refusal
    interval: 1m
    input_series:
      - {series: 'broker_memory_refusals_total{job="needletail", cluster="a", instance="a1", purpose="offsets"}', values: 0 0 0 1x10}
      - {series: 'broker_memory_refusals_total{job="needletail", cluster="b", instance="b1", purpose="offsets"}', values: 3x13}
    alert_rule_test:
      - {alertname: NeedletailLimitRefusesClients, eval_time: 2m, exp_alerts: []}
      - alertname: NeedletailLimitRefusesClients
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1, purpose: offsets}
            exp_annotations:
              summary: "a1 refuses clients at its limit for offsets."
              description: "Run 'needletail cluster status' for the remedy."
  - name: NeedletailRemoteDataLost fires, but not for an old loss
    interval: 1m
    input_series:
      - {series: 'broker_remote_lost_reads_total{job="needletail", cluster="a", instance="a1"}', values: 0 0 0 1x10}
      - {series: 'broker_remote_lost_reads_total{job="needletail", cluster="b", instance="b1"}', values: 3x13}
    alert_rule_test:
      - {alertname: NeedletailRemoteDataLost, eval_time: 2m, exp_alerts: []}
      - alertname: NeedletailRemoteDataLost
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 found remote data missing or corrupt."
              description: "Put back the object that its log names, or trim the topic past it."
  - name: NeedletailRestorePointOld fires, but not for one stale broker or without tiered storage
    interval: 1m
    input_series:
      - {series: 'broker_restore_point_age_seconds{job="needletail", cluster="a", instance="a1"}', values: 300+60x20}
      - {series: 'broker_remote_upload_interval_seconds{job="needletail", cluster="a", instance="a1"}', values: 300x20}
      - {series: 'broker_restore_point_age_seconds{job="needletail", cluster="a", instance="a2"}', values: 0x20}
      - {series: 'broker_remote_upload_interval_seconds{job="needletail", cluster="a", instance="a2"}', values: 0x20}
      - {series: 'broker_restore_point_age_seconds{job="needletail", cluster="b", instance="b1"}', values: 900x20}
      - {series: 'broker_remote_upload_interval_seconds{job="needletail", cluster="b", instance="b1"}', values: 300x20}
      - {series: 'broker_restore_point_age_seconds{job="needletail", cluster="b", instance="b2"}', values: 400x20}
      - {series: 'broker_remote_upload_interval_seconds{job="needletail", cluster="b", instance="b2"}', values: 300x20}
      - {series: 'broker_restore_point_age_seconds{job="needletail", cluster="c", instance="c1"}', values: 0x20}
      - {series: 'broker_remote_upload_interval_seconds{job="needletail", cluster="c", instance="c1"}', values: 0x20}
    alert_rule_test:
      - {alertname: NeedletailRestorePointOld, eval_time: 10m, exp_alerts: []}
      - alertname: NeedletailRestorePointOld
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "The newest restore point is older than twice the upload interval."
              description: "Read the log of the broker with the lowest id."
  - name: NeedletailRemoteRequestsFailing fires, but not for a short outage
    interval: 1m
    input_series:
      - {series: 'broker_remote_request_errors_total{job="needletail", cluster="a", instance="a1"}', values: 0+2x20}
      - {series: 'broker_remote_request_errors_total{job="needletail", cluster="b", instance="b1"}', values: 0x9 9x10}
    alert_rule_test:
      - {alertname: NeedletailRemoteRequestsFailing, eval_time: 9m, exp_alerts: []}
      - alertname: NeedletailRemoteRequestsFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "Requests from a1 to the object store keep failing."
              description: "Run 'needletail config check FILE --probe-bucket' on it."
  - name: NeedletailRegistryUnavailable fires after five minutes
    interval: 1m
    input_series:
      - {series: 'broker_registry_unavailable{job="needletail", cluster="a", instance="a1"}', values: 1x10}
    alert_rule_test:
      - {alertname: NeedletailRegistryUnavailable, eval_time: 4m, exp_alerts: []}
      - alertname: NeedletailRegistryUnavailable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 cannot read the schema registry."
              description: "Its log has the reason."
  - name: NeedletailRegistryIgnoresRecords fires after five minutes
    interval: 1m
    input_series:
      - {series: 'broker_registry_ignored_records{job="needletail", cluster="a", instance="a1"}', values: 1x10}
    alert_rule_test:
      - {alertname: NeedletailRegistryIgnoresRecords, eval_time: 4m, exp_alerts: []}
      - alertname: NeedletailRegistryIgnoresRecords
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "a1 ignores records of _schemas."
              description: "Check what else writes to that topic."
  - name: NeedletailPartitionsStuckRestoring fires, but not for a short download
    interval: 1m
    input_series:
      - {series: 'broker_remote_restoring_partitions{job="needletail", cluster="a", instance="a1"}', values: 2x20}
      - {series: 'broker_remote_restoring_partitions{job="needletail", cluster="b", instance="b1"}', values: 5x5 0x15}
    alert_rule_test:
      - {alertname: NeedletailPartitionsStuckRestoring, eval_time: 14m, exp_alerts: []}
      - alertname: NeedletailPartitionsStuckRestoring
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: needletail, cluster: a, instance: a1}
            exp_annotations:
              summary: "Partitions on a1 take no writes until they are downloaded."
              description: "Check its download rate and the object store."
