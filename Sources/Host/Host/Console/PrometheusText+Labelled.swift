import BrokerRuntime
import Partitions
import Vocabulary

/// The metrics by topic, client id, voter and journal.
extension PrometheusText {
    @_optimize(none)
    static func traffic(_ text: inout String, topics: [TrafficSeries], clients: [TrafficSeries]) {
        func all(
            _ name: String, _ help: String, _ series: [TrafficSeries], by label: String,
            _ value: (TrafficCounters.Totals) -> UInt64
        ) {
            head(&text, name, "counter", help)
            for one in series { text += "\(name)\(labels([label: one.label])) \(value(one.totals))\n" }
        }
        let (produced, fetched) = (
            "Record batch bytes accepted from producers", "Record batch bytes sent to consumers"
        )
        all("broker_topic_produce_bytes_total", "\(produced), by topic.", topics, by: "topic") { $0.produced }
        all("broker_topic_fetch_bytes_total", "\(fetched), by topic.", topics, by: "topic") { $0.fetched }
        all(
            "broker_topic_replication_bytes_total", "Record batch bytes sent to followers, by topic.", topics,
            by: "topic"
        ) { $0.replicated }
        all("broker_client_produce_bytes_total", "\(produced), by client id.", clients, by: "client_id") {
            $0.produced
        }
        all("broker_client_fetch_bytes_total", "\(fetched), by client id.", clients, by: "client_id") {
            $0.fetched
        }
    }

    @_optimize(none)
    static func quorum(_ text: inout String, _ quorum: QuorumGauges) {
        func all(_ name: String, _ help: String, _ value: (QuorumGauges.Voter) -> String) {
            head(&text, name, "gauge", help)
            for voter in quorum.voters {
                text += "\(name)\(labels(["voter": "\(voter.id)"])) \(value(voter))\n"
            }
        }
        gauge(&text, "quorum_voters", "Voters in the metadata quorum.", Double(quorum.voterCount))
        gauge(&text, "quorum_is_voter", "1 if this node is a voter.", quorum.isVoter ? 1 : 0)
        gauge(
            &text, "quorum_leader_epoch", "The quorum's epoch, which each election raises.",
            Double(quorum.epoch))
        all("quorum_voter_lag_records", "Metadata records that a voter lacks, reported by the leader.") {
            "\($0.lagRecords)"
        }
        all(
            "quorum_voter_lag_seconds",
            "Time since a lagging voter was last caught up, reported by the leader."
        ) {
            "\(seconds(UInt64($0.lagNanoseconds)))"
        }
        all("quorum_voter_last_contact_seconds", "Time since a voter last responded, reported by the leader.")
        {
            "\(seconds(UInt64($0.sinceContactNanoseconds)))"
        }
    }

    @_optimize(none)
    static func journalSyncs(_ text: inout String, _ disks: [ProcessNumbers.Disk]) {
        let name = "broker_journal_sync_seconds"
        head(&text, name, "histogram", "Time for a durable write to a log directory's journal.")
        for disk in disks {
            guard let syncs = disk.journalSyncs else { continue }
            var count: UInt64 = 0
            let bounds = JournalSyncTimes.bounds.map { "\(seconds(UInt64($0)))" } + ["+Inf"]
            for (bound, inBucket) in zip(bounds, syncs.buckets) {
                count += inBucket
                text += "\(name)_bucket\(labels(["dir": disk.name, "le": bound])) \(count)\n"
            }
            text += "\(name)_sum\(labels(["dir": disk.name])) \(seconds(syncs.nanoseconds))\n"
            text += "\(name)_count\(labels(["dir": disk.name])) \(count)\n"
        }
    }
}
