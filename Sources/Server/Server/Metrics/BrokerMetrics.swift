import BrokerRuntime
import Journal
import Messages
import Metadata
import Partitions
import Ports
import Vocabulary

/// The metrics of requests, replicas, disks and the quorum. Features add their own.
extension MetricsPage {
    mutating func addMetrics(of broker: Broker, now: Instant) {
        let loops = broker.metrics.byLoop.map(\.counters)
        addTotals(of: loops)
        addRequests(of: loops)
        addTraffic(of: broker, now: now)
        addReplicas(broker.metrics.control, broker.topology.current())
        addQuorum(broker.metrics.quorum)
        addDisks(broker.disks, broker.metrics.sync)
    }

    private mutating func addTotals(of loops: [LoopCounters]) {
        func sum(_ field: (LoopCounters) -> UInt64) -> UInt64 { loops.reduce(0) { $0 + field($1) } }
        counter(
            "broker_produce_bytes_total", "Record batch bytes accepted from producers.", sum(\.produceBytes))
        counter("broker_produce_records_total", "Records accepted from producers.", sum(\.produceRecords))
        counter(
            "broker_fetch_bytes_total", "Record batch bytes sent to consumers and followers.",
            sum(\.fetchBytes))
        counter("broker_produce_errors_total", "Partition errors in Produce responses.", sum(\.produceErrors))
        counter(
            "broker_fetch_errors_total", "Partition and request errors in Fetch responses.",
            sum(\.fetchErrors))
        counter("broker_connections_opened_total", "Connections accepted.", sum(\.connectionsOpened))
        counter("broker_connections_closed_total", "Connections closed.", sum(\.connectionsClosed))
        counter(
            "broker_connections_moved_total",
            "Connections moved to another data loop, for their coordinator or by load.",
            sum(\.connectionsMoved))
        counter(
            "broker_connections_refused_total",
            "Connections closed for an invalid request or an exceeded limit.", sum(\.connectionsRefused))
        counter(
            "broker_forwarded_requests_total", "Requests, or parts of them, forwarded to other brokers.",
            sum(\.forwardedRequests))
        counter(
            "broker_forwarding_errors_total", "Forwarded requests that got no response.",
            sum(\.forwardingErrors))
        counter(
            "broker_authentications_total",
            "SASL authentications on Kafka listeners, including re-authentications.", sum(\.authentications))
        counter(
            "broker_authentication_failures_total",
            "Kafka connections refused after the TLS handshake, if any, for lack of valid credentials.",
            sum(\.authenticationFailures))
        counter(
            "broker_copied_bytes_total", "Record batch bytes replicated from partition leaders.",
            sum(\.copiedBytes))
        counter(
            "broker_streamed_bytes_total",
            "Record batch bytes that leaders sent on replication streams, without Fetch.",
            sum(\.streamedBytes))
        counter(
            "broker_committed_records_truncated_total",
            "Committed records that replicas on this broker truncated. Those that may have been committed count too.",
            sum(\.committedRecordsTruncated) + sum(\.possiblyCommittedRecordsTruncated))
        counter(
            "broker_truncations_refused_total",
            "Truncations refused because they would remove committed records.", sum(\.truncationsRefused))
        counter(
            "broker_replica_recopies_total",
            "Replicas that were deleted and copied again because they missed tombstones or markers, or after an unclean election.",
            sum(\.replicasRecopied))
    }

    private mutating func addRequests(of loops: [LoopCounters]) {
        var times: [(String, [UInt64], UInt64)] = []
        var errors: [([String], UInt64)] = []
        for api in ApiKey.allCases {
            let index = LoopCounters.index(ofAPI: api.rawValue)
            let counters = loops.filter { index < $0.requests.count }.map { $0.requests[index] }
            errors += Dictionary(counters.flatMap(\.errors).map { ($0.key, $0.value) }, uniquingKeysWith: +)
                .sorted { $0.key.rawValue < $1.key.rawValue }.map { (["\(api)", $0.key.name], $0.value) }
            guard counters.contains(where: { $0.count > 0 }) else { continue }
            let buckets = counters.dropFirst().reduce(counters[0].buckets.values) {
                zip($0, $1.buckets.values).map(+)
            }
            times.append(("\(api)", buckets, counters.reduce(0) { $0 + $1.nanoseconds }))
        }
        histogram(
            "broker_request_seconds",
            "Time from receiving a request to sending its response, including long polls.", by: "api",
            bounds: InlineHistogram.bounds, times)
        add(
            .counter, "broker_request_errors_total",
            "Error codes in responses, one for each partition or group that failed.", by: ["api", "error"],
            errors)
    }

    private mutating func addTraffic(of broker: Broker, now: Instant) {
        let topics = broker.metrics.topicTraffic.series(in: broker.topology.current())
        let clients = broker.metrics.clientTraffic.series(now: now)
        for (kind, label, noun, series) in [
            ("topic", "topic", "topic", topics), ("client", "client_id", "client id", clients),
        ] {
            func bytes(_ name: String, _ help: String, _ value: (TrafficCounters.Totals) -> UInt64) {
                add(
                    .counter, "broker_\(kind)_\(name)_bytes_total", "Record batch bytes \(help), by \(noun).",
                    by: [label], series.map { ([$0.label], value($0.totals)) })
            }
            bytes("produce", "accepted from producers", \.produced)
            bytes("fetch", "sent to consumers", \.fetched)
            if kind == "topic" { bytes("replication", "sent to followers", \.replicated) }
        }
        counter(
            "broker_authorization_denials_total", "Operations that the authorizer denied.",
            broker.config.authorizer?.denials.count ?? 0)
        add(
            .counter, "broker_quota_throttle_seconds_total",
            "Delays imposed by a client quota, for the \(QuotaBuckets.reportedMax) most throttled.",
            by: ["quota", "user", "client_id"],
            broker.quotas.throttled.map {
                ([$0.key.rawValue, $0.user?.text ?? "", $0.clientID?.text ?? ""], Double($1) / 1000)
            })
    }

    private mutating func addReplicas(_ control: ControlCounters, _ topology: Topology) {
        let (health, changes, image) = (control.health, control.changes, topology.image)
        gauge("broker_topics", "Topics known to this broker.", control.topics)
        gauge("broker_partitions", "Partitions with a replica on this broker.", control.partitions)
        gauge(
            "broker_offline_partitions", "Replicas on this broker that are offline.",
            control.offlinePartitions)
        counter(
            "broker_damaged_batches_mended_total", "Corrupt batches repaired from another replica.",
            control.batchesMended)
        counter(
            "broker_damaged_batches_lost_total", "Corrupt batches that no other replica could supply.",
            control.batchesLost)
        gauge(
            "cluster_partitions_without_leader", "Offline partitions: those without a leader.",
            health.leaderless)
        gauge(
            "cluster_partitions_under_replicated",
            "Partitions with a replica outside the ISR, including one being added.", health.underReplicated)
        gauge(
            "cluster_partitions_under_min_isr",
            "Under-replicated partitions whose ISR is below min.insync.replicas.", health.underMinISR)
        gauge("cluster_partitions_moving", "Partitions being reassigned.", health.moving)
        counter(
            "cluster_leader_elections_total", "Partition leader elections seen since this broker started.",
            changes.elections)
        counter(
            "cluster_unclean_leader_elections_total",
            "Elections of a leader that may lack acknowledged records.", changes.uncleanElections)
        counter(
            "cluster_isr_shrinks_total", "ISR shrinks seen since this broker started.", changes.isrShrinks)
        counter(
            "cluster_isr_expands_total", "ISR expansions seen since this broker started.", changes.isrExpands)
        gauge(
            "broker_replica_lag_records_max",
            "Largest follower lag among the partitions that this broker leads.", control.replicaLagMax)
        gauge("cluster_brokers_active", "Brokers that are eligible to lead partitions.", health.activeBrokers)
        gauge(
            "cluster_brokers_fenced", "Registered brokers that are fenced or shutting down.",
            health.fencedBrokers)
        gauge(
            "broker_is_controller", "1 if this broker is the active controller.", health.isController ? 1 : 0)
        gauge(
            "cluster_has_controller", "1 if this broker knows an active controller; 0 without a quorum.",
            health.hasController ? 1 : 0)
        gauge(
            "broker_compaction_blocked_partitions",
            "Partitions whose expired tombstones or markers wait for a replica.", control.compactionBlocked)
        gauge(
            "cluster_metadata_version",
            "The finalized metadata.version; 0 until this broker has loaded the metadata.",
            image.clusterID == nil ? 0 : image.metadataVersion.rawValue)
        gauge(
            "broker_metadata_version_max", "The highest metadata.version that this binary supports.",
            MetadataVersion.latest.rawValue)
        gauge("broker_log_bytes", "Size of the partition logs on this broker.", control.logBytes)
        gauge("broker_log_segments", "Segments in the partition logs on this broker.", control.segments)
        gauge("broker_logs_closed", "Idle logs that are closed until their next use.", control.closedLogs)
        gauge(
            "broker_log_tail_bytes", "Memory of records that are not in their segments yet.",
            control.tailBytes)
        gauge(
            "broker_metadata_offset", "Metadata log offset that this broker has applied.",
            control.metadataOffset)
        counter(
            "broker_log_visits_total",
            "Logs checked for retention, checkpoints or flushes. Idle logs are skipped.", control.logVisits)
        gauge(
            "broker_open_transaction_seconds_max",
            "Longest time that a currently open transaction has blocked a partition led by this broker.",
            Double(control.longestTransactionMs) / 1000)
        let partitions = topology.ledPartitions(atMost: Self.seriesMax)
        func perPartition(_ name: String, _ help: String, _ value: (PartitionNumbers) -> Int64) {
            add(
                .gauge, name, help, by: ["topic", "partition"],
                partitions.map { ([$0.id.topic, "\($0.id.partition)"], value($0)) })
        }
        perPartition("partition_end_offset", "High watermark, reported by the leader.", \.end.value)
        perPartition("partition_start_offset", "Log start offset, reported by the leader.", \.start.value)
        perPartition("partition_log_bytes", "Size of the leader's log.", \.logBytes)
    }

    private mutating func addQuorum(_ quorum: QuorumGauges) {
        func perVoter(_ name: String, _ help: String, _ value: (QuorumGauges.Voter) -> some Numeric) {
            add(.gauge, name, help, by: ["voter"], quorum.voters.map { (["\($0.id)"], value($0)) })
        }
        gauge("quorum_voters", "Voters in the metadata quorum.", quorum.voterCount)
        gauge("quorum_is_voter", "1 if this node is a voter.", quorum.isVoter ? 1 : 0)
        gauge("quorum_leader_epoch", "The quorum's epoch, which each election raises.", quorum.epoch)
        perVoter(
            "quorum_voter_lag_records", "Metadata records that a voter lacks, reported by the leader.",
            \.lagRecords)
        perVoter(
            "quorum_voter_lag_seconds",
            "Time since a lagging voter was last caught up, reported by the leader."
        ) { Double($0.lagNanoseconds) / 1e9 }
        perVoter(
            "quorum_voter_last_contact_seconds", "Time since a voter last responded, reported by the leader."
        ) { Double($0.sinceContactNanoseconds) / 1e9 }
    }

    private mutating func addDisks(_ disks: [BrokerDisk], _ pools: SyncCounters) {
        let journals = disks.filter { $0.journal != nil }.map { ($0.disk.name, $0.journalSyncs.totals) }
        histogram(
            "broker_journal_sync_seconds", "Time for a durable write to a log directory's journal.",
            by: "dir", bounds: JournalSyncTimes.bounds, journals.map { ($0, $1.buckets, $1.nanoseconds) })
        var sync = pools
        for (_, journal) in journals {
            sync.rounds += journal.ringCount
            sync.targets += journal.ringCount
            sync.nanoseconds += journal.ringNanoseconds
        }
        counter("broker_syncs_total", "Sync operations, including durable journal writes.", sync.rounds)
        counter("broker_sync_targets_total", "Files and directories fsynced.", sync.targets)
        counter("broker_sync_failures_total", "Sync operations that failed.", sync.failures)
        gauge(
            "broker_unresolved_truncations",
            "Saved copies of truncated records that may hold acknowledged ones, until replayed or dismissed.",
            disks.reduce(0) { $0 + $1.unresolvedTails.count })
        counter(
            "broker_sync_seconds_total", "Time spent in sync operations, summed over threads.",
            Double(sync.nanoseconds) / 1e9)
        func perDisk(_ name: String, _ help: String, _ values: [Int64]) {
            add(.gauge, name, help, by: ["dir"], zip(disks, values).map { ([$0.disk.name], $1) })
        }
        let spaces = disks.map { try? $0.disk.space() }
        perDisk(
            "broker_log_dir_online", "1 if the log directory is online, 0 if it has failed.",
            disks.map { $0.standing == .offline ? 0 : 1 })
        perDisk(
            "broker_log_dir_available_bytes", "Bytes free on a log directory's file system.",
            spaces.map { $0?.available ?? 0 })
        perDisk(
            "broker_log_dir_size_bytes", "Capacity of a log directory's file system.",
            spaces.map { $0?.total ?? 0 })
        addDevices(of: disks)
    }

    private mutating func addDevices(of disks: [BrokerDisk]) {
        let devices = disks.map { ($0.disk.name, $0.writeBudget.device) }.filter { $1.latencyMs != nil }
        func perDevice(_ name: String, _ help: String, _ value: (DeviceEstimate) -> Double) {
            add(.gauge, name, help, by: ["dir"], devices.map { ([$0], value($1)) })
        }
        perDevice(
            "broker_log_dir_bandwidth_bytes",
            "The highest rate per second that a log directory's device has sustained.",
            \.limits.bytes)
        perDevice(
            "broker_log_dir_saturation_ratio",
            "Recent share of time in which writes queued for bandwidth or operations.",
            \.saturation)
    }
}
