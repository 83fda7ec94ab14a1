import RemoteLog
import Vocabulary

/// The options of a run that lasts months, with the default retention and expiry settings.
package struct AgingOptions: Sendable {
    static let dayMs: Int64 = 86_400_000
    /// The cluster runs for a few seconds in each step, and the rest is skipped.
    static let stepMs: Int64 = dayMs / 6

    /// 0 in other runs.
    var days: Int = 0
    var restartDays: Int = 3

    package var isEnabled: Bool { days > 0 }
    var descriptionIfEnabled: String { isEnabled ? ", \(days) days with restarts every \(restartDays)" : "" }
}

extension SimulationOptions {
    /// Replaces what the seed drew with four brokers, a bucket, and no other clients or faults.
    mutating func enableAging() {
        if aging.isEnabled { return }
        let kept = (dataLoops, disks, properties["log.idle.close.min.replicas"])
        minimize()
        (aging.days, brokers, electionTimeoutMs, restartWaitMs, inSyncMin) = (180, 4, 1000, nil, 2)
        (dataLoops, disks, store.isEnabled, store.sizes) = (kept.0, kept.1, true, RemoteSizes())
        properties = [
            "min.insync.replicas": "2", "offsets.topic.num.partitions": "2",
            "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
            "group.initial.rebalance.delay.ms": "0", "remote.storage.url": store.url,
        ]
        properties["log.idle.close.min.replicas"] = kept.2
    }
}
