package import BrokerRuntime
import Messages
import Metadata
package import Partitions
package import Telemetry
package import Vocabulary

/// The broker's numbers in Prometheus' text format (version 0.0.4): base units, the unit in the name.
package enum PrometheusText {
    /// - Parameters:
    ///   - process: what only the host knows.
    ///   - partitions: those that this broker leads.
    @_optimize(none)
    package static func render(_ metrics: Metrics, process: ProcessNumbers, partitions: [PartitionNumbers] = []) -> String {
        var text = ""
        let loops = metrics.byLoop
        func sum(_ field: KeyPath<LoopCounters, UInt64>) -> UInt64 {
            loops.reduce(0) { $0 + $1.counters[keyPath: field] }
        }

        counter(
            &text, "broker_produce_bytes_total", "Record batch bytes accepted from producers.",
            sum(\.produceBytes))
        counter(&text, "broker_produce_records_total", "Records accepted from producers.", sum(\.produceRecords))
        counter(
            &text, "broker_fetch_bytes_total", "Record batch bytes sent to consumers and followers.", sum(\.fetchBytes))
        counter(
            &text, "broker_produce_errors_total", "Partition errors in Produce responses.",
            sum(\.produceErrors))
        counter(
            &text, "broker_fetch_errors_total", "Partition and request errors in Fetch responses.", sum(\.fetchErrors))
        counter(&text, "broker_connections_opened_total", "Connections accepted.", sum(\.connectionsOpened))
        counter(&text, "broker_connections_closed_total", "Connections closed.", sum(\.connectionsClosed))
        counter(&text, "broker_connections_moved_total", "Connections moved to the data loop of their coordinator.", sum(\.connectionsMoved))
        counter(
            &text, "broker_connections_refused_total", "Connections closed for an invalid request or an exceeded limit.",
            sum(\.connectionsRefused))
        counter(
            &text, "broker_forwarded_requests_total", "Requests, or parts of them, forwarded to other brokers.",
            sum(\.forwardedRequests))
        counter(
            &text, "broker_forwarding_errors_total", "Forwarded requests that got no response.",
            sum(\.forwardingErrors))
        gauge(&text, "broker_connections", "Open connections.", Double(process.connections))
        gauge(
            &text, "broker_request_memory_bytes", "Memory held by requests; limited by queued.max.request.bytes.",
            Double(process.requestBytes))
        transport(&text, process.transport)
        counter(&text, "broker_authentications_total", "SASL authentications on Kafka listeners, including re-authentications.", sum(\.authentications))
        counter(
            &text, "broker_authentication_failures_total", "Kafka connections refused after the TLS handshake, if any, for lack of valid credentials.",
            sum(\.authenticationFailures))
        counter(&text, "broker_authorization_denials_total", "Operations that the authorizer denied.", process.denials)
        head(&text, "broker_quota_throttle_seconds_total", "counter", "Delays imposed by a client quota, for the \(QuotaBuckets.reportedMax) most throttled.")
        for (group, milliseconds) in process.throttled {
            let who = labels(["quota": group.key.rawValue, "user": group.user?.text ?? "", "client_id": group.clientID?.text ?? ""])
            text += "broker_quota_throttle_seconds_total\(who) \(Double(milliseconds) / 1000)\n"
        }
        traffic(&text, topics: process.topicTraffic, clients: process.clientTraffic)
        requests(&text, loops.map(\.counters))

        let control = metrics.control
        gauge(&text, "broker_topics", "Topics known to this broker.", Double(control.topics))
        gauge(&text, "broker_partitions", "Partitions with a replica on this broker.", Double(control.partitions))
        gauge(
            &text, "broker_offline_partitions", "Replicas on this broker that are offline.",
            Double(control.offlinePartitions))
        counter(
            &text, "broker_damaged_batches_mended_total", "Corrupt batches repaired from another replica.", UInt64(control.batchesMended))
        counter(
            &text, "broker_damaged_batches_lost_total", "Corrupt batches that no other replica could supply.", UInt64(control.batchesLost))
        let health = control.health
        gauge(&text, "cluster_partitions_without_leader", "Offline partitions: those without a leader.", Double(health.leaderless))
        gauge(
            &text, "cluster_partitions_under_replicated", "Partitions with a replica outside the ISR, including one being added.",
            Double(health.underReplicated))
        gauge(
            &text, "cluster_partitions_under_min_isr", "Under-replicated partitions whose ISR is below min.insync.replicas.",
            Double(health.underMinISR))
        gauge(&text, "cluster_partitions_moving", "Partitions being reassigned.", Double(health.moving))
        let changes = control.changes
        counter(&text, "cluster_leader_elections_total", "Partition leader elections seen since this broker started.", UInt64(changes.elections))
        counter(
            &text, "cluster_unclean_leader_elections_total", "Elections of a leader that may lack acknowledged records.", UInt64(changes.uncleanElections))
        counter(&text, "cluster_isr_shrinks_total", "ISR shrinks seen since this broker started.", UInt64(changes.isrShrinks))
        counter(&text, "cluster_isr_expands_total", "ISR expansions seen since this broker started.", UInt64(changes.isrExpands))
        gauge(
            &text, "broker_replica_lag_records_max", "Largest follower lag among the partitions that this broker leads.", Double(control.replicaLagMax))
        gauge(&text, "cluster_brokers_active", "Brokers that are eligible to lead partitions.", Double(health.activeBrokers))
        gauge(&text, "cluster_brokers_fenced", "Registered brokers that are fenced or shutting down.", Double(health.fencedBrokers))
        head(&text, "cluster_node_fault", "gauge", "1 for each fault of a running node: disk, network, clock, stall or stale_metadata.")
        for fault in process.faults {
            text += "cluster_node_fault\(labels(["node_id": "\(fault.node)", "cause": fault.cause.rawValue])) 1\n"
        }
        gauge(&text, "broker_is_controller", "1 if this broker is the active controller.", health.isController ? 1 : 0)
        gauge(
            &text, "cluster_has_controller", "1 if this broker knows an active controller; 0 without a quorum.",
            health.hasController ? 1 : 0)
        counter(&text, "broker_copied_bytes_total", "Record batch bytes replicated from partition leaders.", sum(\.copiedBytes))
        counter(
            &text, "broker_committed_records_truncated_total",
            "Committed records that replicas on this broker truncated. Those that may have been committed count too.",
            sum(\.committedRecordsTruncated) + sum(\.possiblyCommittedRecordsTruncated))
        counter(
            &text, "broker_truncations_refused_total", "Truncations refused because they would remove committed records.",
            sum(\.truncationsRefused))
        counter(
            &text, "broker_replica_recopies_total",
            "Replicas that were deleted and copied again because they missed tombstones or markers, or after an unclean election.", sum(\.replicasRecopied))
        gauge(
            &text, "broker_compaction_blocked_partitions", "Partitions whose expired tombstones or markers wait for a replica.",
            Double(control.compactionBlocked))
        gauge(
            &text, "cluster_metadata_version", "The finalized metadata.version; 0 until this broker has loaded the metadata.",
            Double(process.metadataVersion))
        gauge(
            &text, "broker_metadata_version_max", "The highest metadata.version that this binary supports.",
            Double(MetadataVersion.latest.rawValue))
        gauge(&text, "broker_ready", "1 if /ready returns 200.", process.isReady ? 1 : 0)
        gauge(&text, "broker_log_bytes", "Size of the partition logs on this broker.", Double(control.logBytes))
        gauge(&text, "broker_log_segments", "Segments in the partition logs on this broker.", Double(control.segments))
        gauge(&text, "broker_logs_closed", "Idle logs that are closed until their next use.", Double(control.closedLogs))
        gauge(&text, "broker_log_tail_bytes", "Memory of journaled records that are not in their segments yet.", Double(control.tailBytes))
        gauge(
            &text, "broker_metadata_offset", "Metadata log offset that this broker has applied.",
            Double(control.metadataOffset))
        counter(
            &text, "broker_log_visits_total", "Logs checked for retention, checkpoints or flushes. Idle logs are skipped.",
            control.logVisits)

        let coordinators = metrics.coordinators
        gauge(&text, "broker_groups", "Consumer groups that this broker coordinates.", Double(coordinators.groups))
        gauge(
            &text, "broker_group_offsets_bytes", "Memory held by committed offsets; limited by offsets.memory.max.bytes.",
            Double(coordinators.offsetBytes))
        gauge(&text, "broker_transactional_ids", "Transactional ids that this broker coordinates.", Double(coordinators.transactionalIDs))
        gauge(&text, "broker_transactions_open", "Open transactions that this broker coordinates.", Double(coordinators.openTransactions))
        counter(&text, "broker_transactions_committed_total", "Transactions committed by this coordinator.", sum(\.transactionsCommitted))
        counter(&text, "broker_transactions_aborted_total", "Transactions aborted by this coordinator.", sum(\.transactionsAborted))
        counter(
            &text, "broker_transactions_timed_out_total", "Transactions aborted for exceeding transaction.timeout.ms.",
            sum(\.transactionsTimedOut))
        gauge(
            &text, "broker_open_transaction_seconds_max",
            "Longest time that a currently open transaction has blocked a partition led by this broker.",
            Double(control.longestTransactionMs) / 1000)

        partitionNumbers(&text, partitions)
        groupLags(&text, metrics.groupLags, now: process.now)
        TelemetryText.render(&text, process.telemetry)
        SchemaMetricsText.render(&text, metrics.schemas.current)
        RemoteMetricsText.render(&text, metrics.remote.counters)
        ShareMetricsText.render(&text, metrics.shares, loops.map(\.counters.shares), now: process.now)

        quorum(&text, metrics.quorum)
        journalSyncs(&text, process.disks)

        var sync = metrics.sync
        for journal in process.disks.compactMap(\.journalSyncs) {
            sync.rounds += journal.ringCount
            sync.targets += journal.ringCount
            sync.nanoseconds += journal.ringNanoseconds
        }
        counter(&text, "broker_syncs_total", "Sync operations, including durable journal writes.", sync.rounds)
        counter(&text, "broker_sync_targets_total", "Files and directories fsynced.", sync.targets)
        counter(&text, "broker_sync_failures_total", "Sync operations that failed.", sync.failures)
        head(&text, "broker_sync_seconds_total", "counter", "Time spent in sync operations, summed over threads.")
        text += "broker_sync_seconds_total \(seconds(sync.nanoseconds))\n"

        head(&text, "broker_log_dir_online", "gauge", "1 if the log directory is online, 0 if it has failed.")
        for disk in process.disks {
            text += "broker_log_dir_online\(labels(["dir": disk.name])) \(disk.isOnline ? 1 : 0)\n"
        }
        gauge(
            &text, "broker_unresolved_truncations", "Saved copies of truncated records that may hold acknowledged ones, until replayed or dismissed.",
            Double(process.unresolvedTails))
        head(&text, "broker_log_dir_available_bytes", "gauge", "Bytes free on a log directory's file system.")
        for disk in process.disks {
            text += "broker_log_dir_available_bytes\(labels(["dir": disk.name])) \(disk.availableBytes)\n"
        }
        head(&text, "broker_log_dir_size_bytes", "gauge", "Capacity of a log directory's file system.")
        for disk in process.disks {
            text += "broker_log_dir_size_bytes\(labels(["dir": disk.name])) \(disk.sizeBytes)\n"
        }
        gauge(&text, "process_resident_memory_bytes", "Resident memory.", Double(process.residentBytes))
        gauge(&text, "process_open_fds", "Open file descriptors.", Double(process.openDescriptors))
        gauge(&text, "process_max_fds", "Limit on open file descriptors.", Double(process.openDescriptorsMax))
        head(&text, "process_cpu_seconds_total", "counter", "CPU time, user and system.")
        text += "process_cpu_seconds_total \(seconds(process.cpuNanoseconds))\n"
        gauge(
            &text, "process_uptime_seconds", "Time since the broker started.", Double(process.uptimeNanoseconds) / 1e9)
        return text
    }

    @_optimize(none)
    private static func transport(_ text: inout String, _ numbers: TransportNumbers) {
        func all(_ name: String, _ type: String, _ help: String, _ value: (ListenerTLS.Numbers) -> UInt64?) {
            head(&text, name, type, help)
            for listener in numbers.tls.keys.sorted() {
                if let value = value(numbers.tls[listener]!) { text += "\(name)\(labels(["listener": listener])) \(value)\n" }
            }
        }
        all("broker_tls_certificate_expiry_timestamp_seconds", "gauge", "Unix time at which a listener's certificate, or one of its issuers, expires.") {
            $0.expiresAtMs.map { UInt64(clamping: $0 / 1000) }
        }
        all("broker_tls_handshakes_total", "counter", "TLS handshakes that a listener completed.") { $0.handshakes }
        all("broker_tls_handshake_failures_total", "counter", "TLS handshakes on a listener that failed or timed out.") { $0.handshakeFailures }
        all("broker_tls_reload_failures_total", "counter", "Changes of TLS files or settings that could not be applied.") { $0.reloadFailures }
        head(&text, "broker_accept_throttle_seconds_total", "counter", "Time that a listener paused for max.connection.creation.rate.")
        for (listener, milliseconds) in numbers.rates.pausedMsByListener.sorted(by: { $0.key < $1.key }) {
            text += "broker_accept_throttle_seconds_total\(labels(["listener": listener])) \(Double(milliseconds) / 1000)\n"
        }
        head(
            &text, "broker_connections_throttled_total", "counter",
            "Connections closed for an address's connection_creation_rate. Addresses after the first \(ConnectionRates.labelsMax) count as other.")
        for (address, count) in numbers.rates.rejectedByAddress.sorted(by: { $0.key < $1.key }) {
            text += "broker_connections_throttled_total\(labels(["ip": address])) \(count)\n"
        }
    }

    private static func partitionNumbers(_ text: inout String, _ partitions: [PartitionNumbers]) {
        let places = partitions.map { labels(["topic": $0.id.topic, "partition": "\($0.id.partition)"]) }
        func all(_ name: String, _ help: String, _ value: (PartitionNumbers) -> Int64) {
            head(&text, name, "gauge", help)
            for (partition, place) in zip(partitions, places) { text += "\(name)\(place) \(value(partition))\n" }
        }
        all("partition_end_offset", "High watermark, reported by the leader.") { $0.end.value }
        all("partition_start_offset", "Log start offset, reported by the leader.") { $0.start.value }
        all("partition_log_bytes", "Size of the leader's log.") { $0.logBytes }
    }

    private static func groupLags(_ text: inout String, _ lags: [GroupLag], now: Timestamp) {
        func place(_ lag: GroupLag) -> String { labels(["group": lag.group, "topic": lag.topic, "partition": "\(lag.partition)"]) }
        head(&text, "group_lag_records", "gauge", "High watermark minus the group's committed offset, or minus the log start offset if that is higher.")
        for lag in lags { text += "group_lag_records\(place(lag)) \(lag.records)\n" }
        head(&text, "group_lag_seconds", "gauge", "Age of the next record that the group has to read; 0 without lag, or if unknown.")
        for lag in lags {
            let age = lag.nextRecord.map { max(0, now.milliseconds - max(0, $0.milliseconds)) } ?? 0
            text += "group_lag_seconds\(place(lag)) \(Double(age) / 1000)\n"
        }
    }

    @_optimize(none)
    private static func requests(_ text: inout String, _ loops: [LoopCounters]) {
        var histograms = ""
        var errorCounts = ""
        for api in ApiKey.allCases {
            let index = LoopCounters.index(ofAPI: api.rawValue)
            var count: UInt64 = 0
            var nanoseconds: UInt64 = 0
            var buckets = [UInt64](repeating: 0, count: InlineHistogram.bounds.count + 1)
            var errors: [ErrorCode: UInt64] = [:]
            for loop in loops where index < loop.requests.count {
                errors.merge(loop.requests[index].errors, uniquingKeysWith: +)
                count += loop.requests[index].count
                nanoseconds += loop.requests[index].nanoseconds
                for (bucket, value) in loop.requests[index].buckets.values.enumerated() {
                    buckets[bucket] += value
                }
            }
            let name = "\(api)"
            for (code, total) in errors.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
                errorCounts += "broker_request_errors_total\(labels(["api": name, "error": code.name])) \(total)\n"
            }
            if count == 0 { continue }
            var running: UInt64 = 0
            for (bucket, bound) in InlineHistogram.bounds.enumerated() {
                running += buckets[bucket]
                histograms +=
                    "broker_request_seconds_bucket\(labels(["api": name, "le": "\(seconds(UInt64(bound)))"])) \(running)\n"
            }
            histograms += "broker_request_seconds_bucket\(labels(["api": name, "le": "+Inf"])) \(count)\n"
            histograms += "broker_request_seconds_sum\(labels(["api": name])) \(seconds(nanoseconds))\n"
            histograms += "broker_request_seconds_count\(labels(["api": name])) \(count)\n"
        }
        head(
            &text, "broker_request_seconds", "histogram",
            "Time from receiving a request to sending its response, including long polls.")
        text += histograms
        head(&text, "broker_request_errors_total", "counter", "Error codes in responses, one for each partition or group that failed.")
        text += errorCounts
    }

    static func counter(_ text: inout String, _ name: String, _ help: String, _ value: UInt64) {
        head(&text, name, "counter", help)
        text += "\(name) \(value)\n"
    }

    static func gauge(_ text: inout String, _ name: String, _ help: String, _ value: Double) {
        head(&text, name, "gauge", help)
        text += "\(name) \(value == value.rounded() && abs(value) < 1e15 ? "\(Int64(value))" : "\(value)")\n"
    }

    static func head(_ text: inout String, _ name: String, _ type: String, _ help: String) {
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n"
    }

    static func seconds(_ nanoseconds: UInt64) -> Double { Double(nanoseconds) / 1e9 }

    /// `{name="value",...}`. Every label is written here, so none goes unescaped.
    static func labels(_ pairs: KeyValuePairs<String, String>) -> String {
        "{" + pairs.map { "\($0.key)=\(Escape.prometheusLabel($0.value))" }.joined(separator: ",") + "}"
    }
}

/// What the host knows of its process at the moment of a scrape.
package struct ProcessNumbers: Sendable {
    package struct Disk: Sendable {
        package let name: String
        package let isOnline: Bool
        package let availableBytes: Int64
        package let sizeBytes: Int64
        /// Nil without a journal.
        package let journalSyncs: JournalSyncTimes.Totals?

        package init(name: String, isOnline: Bool, availableBytes: Int64, sizeBytes: Int64 = 0, journalSyncs: JournalSyncTimes.Totals? = nil) {
            self.sizeBytes = sizeBytes
            self.journalSyncs = journalSyncs
            self.name = name
            self.isOnline = isOnline
            self.availableBytes = availableBytes
        }
    }
    package var faults: [NodeFault] = []
    package var unresolvedTails = 0
    package var isReady = false
    package var metadataVersion: Int16 = 0
    package var connections = 0
    package var transport = TransportNumbers()
    package var denials: UInt64 = 0
    package var throttled: [(group: QuotaGroup, milliseconds: UInt64)] = []
    package var topicTraffic: [TrafficSeries] = []
    package var telemetry: TelemetrySnapshot = TelemetrySnapshot()
    package var clientTraffic: [TrafficSeries] = []
    package var disks: [Disk] = []
    package var requestBytes = 0
    package var openDescriptors = 0
    package var openDescriptorsMax = 0
    package var residentBytes = 0
    package var cpuNanoseconds: UInt64 = 0
    package var uptimeNanoseconds: Int64 = 0
    package var now = Timestamp(milliseconds: 0)

    package init() {}
}
