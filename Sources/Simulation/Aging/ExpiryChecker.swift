import Admin
import CommitLog
import Metadata
import Partitions
import Vocabulary

/// Checks that the state of ended jobs expires at its default age, whatever was restarted or moved meanwhile.
struct ExpiryChecker {
    private static let day: Int64 = AgingOptions.dayMs
    /// A periodic task runs once a step, and a restart can make it miss one.
    private static let delayMs: Int64 = 2 * AgingOptions.stepMs + 600_000

    unowned let cluster: Cluster
    let jobs: AgingJobs

    /// On each in-sync replica.
    func checkProducers() {
        let ended = Dictionary(uniqueKeysWithValues: jobs.producers.map { ($0.id, $0.endedMs) })
        for topic in AgingJobs.topics {
            for node in cluster.nodes {
                guard let partition = node.topology?.topic(named: topic)?.partition(0),
                    cluster.isInSync(partition, on: node), let known = try? partition.storage.producers()
                else { continue }
                check(
                    "producers", in: "\(topic) on broker \(node.number)", Set(known.map(\.producerID)),
                    of: ended,
                    lifeMs: Self.day...Self.day * 9 / 8)
            }
        }
    }

    func checkCoordinators() {
        let listed = CommandSession.require("groups and transactions can be listed", in: cluster) {
            (
                try GroupOperations($0).list().map(\.id),
                try TransactionOperations($0).list(states: []).map(\.id)
            )
        }
        guard let (groups, transactions) = listed else { return }
        let week: ClosedRange<Int64> = 7 * Self.day...7 * Self.day
        // A position lasts as long as its record, and `checkRecords` limits that.
        check("groups", in: "the cluster", Set(groups), of: jobs.groups, lifeMs: 7 * Self.day...14 * Self.day)
        if let start = logStart(of: "events"),
            let lost = jobs.positions.filter({ $0.value >= start && !groups.contains($0.key) }).keys.min()
        {
            cluster.world.fail(
                "a position lasts as long as its records", "\(lost); the log starts at \(start)")
        }
        check(
            "transactional ids", in: "the cluster", Set(transactions), of: jobs.transactionalIDs, lifeMs: week
        )
    }

    /// A record stays until the last one of its segment expires, and a segment takes records for a week.
    func checkRecords() {
        for topic in ["events", "tiered"] {
            guard let start = logStart(of: topic) else { continue }
            let stamped = Dictionary(
                jobs.producers.map { ($0.offsets[topic] ?? 0, $0.endedMs - AgingJobs.recordAgeMs) }
            ) { $1 }
            check(
                "records", in: topic, Set(stamped.keys.filter { $0 >= start }), of: stamped,
                lifeMs: 7 * Self.day...14 * Self.day)
        }
    }

    private func logStart(of topic: String) -> Int64? {
        let place = TopicPartition(topic: topic, partition: 0)
        let leader = cluster.leader(of: place)?.node.topology?.topic(named: topic)?.partition(0)
        return try? leader?.bounds(currentEpoch: .unknown).startOffset.value
    }

    private func check<Key: Hashable & Comparable>(
        _ kind: String, in place: String, _ present: Set<Key>, of ended: [Key: Int64],
        lifeMs: ClosedRange<Int64>
    ) {
        let now: Int64 = cluster.world.wallClockMs
        // A job's time is taken a little after its last request.
        if let key = ended.filter({ now - $1 < lifeMs.lowerBound - 60_000 && !present.contains($0) }).keys
            .min()
        {
            cluster.world.fail("\(kind) do not expire early", "\(key) in \(place)")
        }
        if let key = present.filter({ now - (ended[$0] ?? 0) > lifeMs.upperBound + Self.delayMs }).min() {
            cluster.world.fail(
                "\(kind) expire on time",
                "\(key) in \(place) is \((now - (ended[key] ?? 0)) / 3_600_000) hours old")
        }
    }
}
