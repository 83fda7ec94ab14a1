# Prometheus alert rules for Needletail; see docs/reference/alerts.md. The thresholds are starting points.
#
# The name of the scrape job must contain "needletail". To monitor several clusters, give each one's targets a
# `cluster` label. After a change, run: promtool test rules *_test.yml
groups:
  - name: needletail-critical
    rules:
      - alert: NeedletailNodeDown
        expr: up{job=~".*needletail.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "Start the node, or check its http.listener."
      - alert: NeedletailNoQuorum
        expr: max by (cluster) (cluster_has_controller) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no metadata quorum."
          description: "Start the voters that the log names."
      # The counts of a node without a quorum are frozen, so it is left out.
      - alert: NeedletailOfflinePartitions
        expr: max by (cluster) (cluster_partitions_without_leader and cluster_has_controller == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions without a leader: {{ $value }}."
          description: "Run 'needletail cluster status', and start the brokers that hold them."
      - alert: NeedletailUnderMinISR
        expr: max by (cluster) (cluster_partitions_under_min_isr and cluster_has_controller == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions that reject acks=all: {{ $value }}."
          description: "Run 'needletail cluster status', which names the missing brokers."
      - alert: NeedletailLogDirOffline
        expr: broker_log_dir_online == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has failed."
          description: "Repair or replace the disk, and restart the node."
      # A quarter of the volume, but from 1 to 5 GiB: controller-only nodes often have small volumes.
      - alert: NeedletailDiskNearlyFull
        expr: broker_log_dir_available_bytes < clamp(broker_log_dir_size_bytes / 4, 2^30, 5 * 2^30) and broker_log_dir_online == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is nearly full."
          description: "Grow the volume, move partitions or shorten retention."
      - alert: NeedletailUncleanElection
        expr: max by (cluster) (increase(cluster_unclean_leader_elections_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "An unclean leader election may have lost records."
          description: "Check that it was intended."
      - alert: NeedletailUnresolvedTruncation
        expr: broker_unresolved_truncations > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has saved truncated records that may have been acknowledged."
          description: "Run 'needletail cluster status', then replay or dismiss them."
      # These three test the counter itself, and fire until the broker restarts. Truncation often happens
      # before the first scrape, where increase() would miss it.
      - alert: NeedletailCommittedRecordsTruncated
        expr: broker_committed_records_truncated_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} truncated committed records."
          description: "Its log names the offsets, and whether they were saved."
      - alert: NeedletailTruncationRefused
        expr: broker_truncations_refused_total > 0
        labels: {severity: critical}
        annotations:
          summary: "A leader lacked committed records that {{ $labels.instance }} has."
          description: "Check the former leader's storage."
      - alert: NeedletailUnrepairedCorruption
        expr: broker_damaged_batches_lost_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt batches that no replica could repair."
          description: "Locate the batches in its log, and skip them."
      - alert: NeedletailRemoteDataLost
        expr: increase(broker_remote_lost_reads_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found remote data missing or corrupt."
          description: "Put back the object that its log names, or trim the topic past it."
  - name: needletail-warning
    rules:
      - alert: NeedletailNoTargets
        expr: absent(up{job=~".*needletail.*"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no Needletail target."
          description: "Put needletail in the name of the scrape job."
      - alert: NeedletailUnderReplicated
        expr: max by (cluster) (cluster_partitions_under_replicated and cluster_has_controller == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Under-replicated partitions: {{ $value }}."
          description: "Run 'needletail cluster status'. This is expected during a reassignment."
      - alert: NeedletailBrokerFenced
        expr: max by (cluster) (cluster_brokers_fenced and cluster_has_controller == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Fenced brokers: {{ $value }}."
          description: "Run 'needletail cluster status', or unregister those that were removed."
      - alert: NeedletailNodeFaulty
        expr: max by (cluster, node_id, cause) (cluster_node_fault) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} has a {{ $labels.cause }} fault."
          description: "Run 'needletail cluster status', which names the disk, link or clock."
      - alert: NeedletailNodeNotReady
        expr: broker_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          description: "Read the reasons at its /ready."
      - alert: NeedletailNodeCutOff
        expr: cluster_has_controller == 0 and on (cluster) max by (cluster) (cluster_has_controller) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the quorum."
          description: "Check its connections to the voters' controller listeners."
      - alert: NeedletailVoterUnreachable
        expr: max by (cluster, voter) (quorum_voter_last_contact_seconds) > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Voter {{ $labels.voter }} does not respond to the quorum leader."
          description: "Run 'needletail cluster status' before another voter fails."
      - alert: NeedletailVoterLagging
        expr: max by (cluster, voter) (quorum_voter_lag_seconds > 30 and quorum_voter_last_contact_seconds <= 10)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Voter {{ $labels.voter }} lags behind the metadata log."
          description: "Check its disk and network."
      # A rolling restart causes a few elections.
      - alert: NeedletailFrequentElections
        expr: max by (cluster) (changes(quorum_leader_epoch[15m])) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The quorum keeps electing leaders."
          description: "Check the voters' disks, network and CPU load."
      - alert: NeedletailDiskFillingUp
        expr: predict_linear(broker_log_dir_available_bytes[6h], 86400) < 0 and broker_log_dir_online == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full within a day."
          description: "Grow the volume, move partitions or shorten retention."
      - alert: NeedletailSlowJournal
        expr: histogram_quantile(0.99, rate(broker_journal_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Durable writes to {{ $labels.dir }} on {{ $labels.instance }} are slow."
          description: "Check the disk and its load."
      # Keep the threshold above transaction.max.timeout.ms, which is 900 s by default.
      - alert: NeedletailHangingTransaction
        expr: broker_open_transaction_seconds_max > 1200
        labels: {severity: warning}
        annotations:
          summary: "A transaction blocks read_committed consumers on {{ $labels.instance }}."
          description: "Find and abort it with 'needletail transaction'."
      # A group that has not used a topic for a week has no series for it.
      - alert: NeedletailConsumerLag
        expr: max by (cluster, group) (group_lag_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is more than 5 minutes behind."
          description: "Run 'needletail group lag --partitions'. For a topic that the group has left, run 'needletail group delete-offsets'."
      - alert: NeedletailQueueBacklog
        expr: max by (cluster, group) (queue_oldest_waiting_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A task of group {{ $labels.group }} has waited more than 5 minutes."
          description: "Run 'needletail queue describe', and check the workers."
      - alert: NeedletailDeadLettersBlocked
        expr: max by (cluster, group) (queue_dead_letter_pending_tasks) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} cannot write its dead letters."
          description: "Check the dead-letter topic, and the log of the partition's leader."
      # A redrive lowers the count, so it is compared with the hour's lowest, not its first.
      - alert: NeedletailDeadTasks
        expr: max by (cluster, group) (queue_dead_tasks - min_over_time(queue_dead_tasks[1h])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has given up tasks."
          description: "See why with 'needletail queue tasks --dead', fix the cause, and run 'needletail queue redrive'."
      - alert: NeedletailTasksExpired
        expr: max by (cluster, group) (increase(queue_expired_tasks[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Tasks of group {{ $labels.group }} left the log unfinished."
          description: "Raise the topic's retention, or add workers."
      - alert: NeedletailRepairedCorruption
        expr: increase(broker_damaged_batches_mended_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} repaired corrupt batches."
          description: "Check its disks."
      - alert: NeedletailCompactionBlocked
        expr: broker_compaction_blocked_partitions > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "Tombstones cannot expire on {{ $labels.instance }}."
          description: "Start or remove the absent broker."
      - alert: NeedletailRestorePointOld
        expr: min by (cluster) (broker_restore_point_age_seconds / (broker_remote_upload_interval_seconds > 0)) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The newest restore point is older than twice the upload interval."
          description: "Read the log of the broker with the lowest id."
      - alert: NeedletailRemoteRequestsFailing
        expr: rate(broker_remote_request_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests from {{ $labels.instance }} to the object store keep failing."
          description: "Run 'needletail config check FILE --probe-bucket' on it."
      - alert: NeedletailPartitionsStuckRestoring
        expr: broker_remote_restoring_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Partitions on {{ $labels.instance }} take no writes until they are downloaded."
          description: "Check its download rate and the object store."
      - alert: NeedletailRegistryUnavailable
        expr: broker_registry_unavailable > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read the schema registry."
          description: "Its log has the reason."
      - alert: NeedletailRegistryIgnoresRecords
        expr: broker_registry_ignored_records > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} ignores records of _schemas."
          description: "Check what else writes to that topic."
      - alert: NeedletailCertificateExpiring
        expr: broker_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days."
          description: "Replace it."
      - alert: NeedletailFailedLogins
        expr: rate(broker_authentication_failures_total[10m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Logins keep failing on {{ $labels.instance }}."
          description: "Read the audit log."
      # Other programs export process_* too; broker_ready selects Needletail.
      - alert: NeedletailFileDescriptorsLow
        expr: process_open_fds / process_max_fds > 0.9 and broker_ready
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors."
          description: "Raise its open file limit, or find the clients that leak connections."
      - alert: NeedletailLimitRefusesClients
        expr: increase(broker_memory_refusals_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses clients at its limit for {{ $labels.purpose }}."
          description: "Run 'needletail cluster status' for the remedy."
      - alert: NeedletailOffsetsEvicted
        expr: increase(broker_group_offsets_evicted_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} removed the offsets of abandoned groups to free memory."
          description: "Its log names them. Delete unused groups, or raise offsets.memory.max.bytes."
      - alert: NeedletailUpgradeNotFinalized
        expr: min by (cluster) (broker_metadata_version_max) > max by (cluster) (cluster_metadata_version > 0)
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: "Every node supports a newer metadata.version."
          description: "Run 'needletail cluster upgrade --finalize'."
