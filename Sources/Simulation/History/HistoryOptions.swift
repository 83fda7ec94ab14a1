import Vocabulary

/// The options of a long run in which a cluster heals and balances itself, with nearly full disks.
package struct HistoryOptions: Sendable {
    /// Each begins and ends with all nodes running.
    package enum Episode: String, CaseIterable, Sendable {
        /// A node is lost and repaired. It then returns, gets new disks, or is unregistered and joins as a new node.
        case loss
        /// A second voter is lost after the first was replaced.
        case twoLosses
        /// A lost node returns while its repair is running.
        case lateReturn
        case maintenance, restart, drain
        /// Nothing happens for days, and then all disks are equally slow.
        case quiet
    }

    /// Traffic swings once in this time.
    static let dayMs: Int64 = 20_000
    static let brokerTimeoutMs: Int64 = 6000

    package internal(set) var isEnabled: Bool = false
    var episodes: [Episode] = []
    var brokers: Int = 5
    var hasRacks: Bool = false
    /// How full the disks are on average, before any loss. The partitions' peaks add up to half as much again.
    var fullPercent: Int64 = 0
    var batchBytes: Int = 6 << 10

    static func drawn(seed: UInt64) -> HistoryOptions {
        var (options, random) = (HistoryOptions(), SeededGenerator(seed: seed ^ 0x4157_0F1E))
        options.episodes = (Episode.allCases + [.loss]).shuffled(using: &random)
        options.brokers = random.pick(5, 6)
        // With five, the only broker of the third rack would hold every partition.
        options.hasRacks = options.brokers == 6 && !random.once(in: 3)
        options.fullPercent = random.pick(35, 55, 60)
        return options
    }

    /// The first voters share a rack, which the controller must change.
    func rack(of number: Int) -> String? { hasRacks ? "rack\((number - 1) / 2)" : nil }

    var descriptionIfEnabled: String {
        isEnabled
            ? ", episodes \(episodes.map(\.rawValue)), \(fullPercent) % full\(hasRacks ? ", racks" : "")" : ""
    }
}

extension SimulationOptions {
    /// Replaces what the seed drew with a fast network, fast disks and short timeouts for healing.
    mutating func enableHistory() {
        if history.isEnabled { return }
        let kept = (dataLoops, snapshotBytes)
        minimize()
        (dataLoops, snapshotBytes) = kept
        history.isEnabled = true
        // The first disk has the metadata log.
        (brokers, disks, electionTimeoutMs, restartWaitMs, inSyncMin) = (history.brokers, 2, 1000, nil, 2)
        network.keepAliveMicroseconds = 4_000_000
        properties = [
            "balancer.mode": "full", "balancer.interval.ms": "1000",
            "balancer.broker.timeout.ms": "\(HistoryOptions.brokerTimeoutMs)",
            "balancer.max.bytes.per.second": "2000000", "log.retention.check.interval.ms": "300",
            "log.segment.delete.delay.ms": "0", "log.scrub.interval.ms": "3600000",
            "log.dir.slow.sync.ms": "500",
            "log.dir.min.free.bytes": "65536", "log.dir.throttle.free.bytes": "131072",
            "log.journal.max.bytes": "1048576", "replica.fetch.max.bytes": "131072",
        ]
    }
}
