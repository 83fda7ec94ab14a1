import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// Resolves the saved directory of a corrupt replica once a new copy has its records, and reports it to the operator
/// if that does not happen.
final class SavedReplicaMonitor {
    private enum Verdict {
        case resolved
        /// The new copy has the records before that offset.
        case copying(upTo: Offset)
        case needsOperator(reason: String)
    }

    private static let stallMs: Int64 = 60_000

    private let loop: ControlEnvironment
    /// By saved directory: where the new copy ends, and since when.
    private var progress: [String: (end: Offset, since: Instant)] = [:]
    private var running: Set<String> = []

    init(loop: ControlEnvironment) { self.loop = loop }

    func tick() {
        guard loop.phase == .serving else { return }
        var names: Set<String> = []
        for disk in loop.directories.map(\.disk) where disk.standing != .offline {
            for (name, saved) in disk.savedTails?.replicas ?? [] {
                names.insert(name)
                apply(verdict(on: saved, name), to: name, on: disk)
            }
        }
        progress = progress.filter { names.contains($0.key) }
    }

    private func verdict(on saved: SavedReplica, _ name: String) -> Verdict {
        let key = TopicIDPartition(topic: saved.topicID, partition: SavedTails.parse(name)?.partition ?? -1)
        guard let state = loop.image.partitions[key] else { return .resolved }
        guard state.replicas.contains(loop.nodeID) else {
            return .needsOperator(reason: "the partition was reassigned before the copy was complete")
        }
        let mayHaveLostRecords =
            loop.image.metadataVersion < .verifiedStorage
            || [state.uncleanEpoch, state.unverifiedEpoch].contains { $0 ?? .unknown > saved.lastEpoch }
        let copy = loop.upkeep.partition(key).flatMap { $0.offlineReason == nil ? $0 : nil }
        if let history = copy?.reader?.history, state.isr.contains(loop.nodeID) {
            return !mayHaveLostRecords || saved.isCovered(by: history)
                ? .resolved : .needsOperator(reason: "the winner of an election may lack its last records")
        }
        let end = copy?.highWatermark ?? 0
        if progress[name]?.end != end { progress[name] = (end, loop.now) }
        if loop.now.milliseconds(since: progress[name]?.since ?? loop.now) >= Self.stallMs {
            return .needsOperator(reason: "the new copy makes no progress after offset \(end)")
        }
        return .copying(upTo: mayHaveLostRecords ? 0 : end)
    }

    private func apply(_ verdict: Verdict, to name: String, on disk: BrokerDisk) {
        var reason: String?
        if case .needsOperator(let why) = verdict { reason = why }
        if disk.savedTails?.setNeedsOperator(name, reason != nil) == true, let reason {
            loop.log(
                .error,
                "The saved files of a corrupt replica may hold the only copy of acknowledged records; see 'cluster status'.",
                [("log.dir", disk.disk.name), ("directory", name), ("reason", reason)])
        }
        let config = loop.broker.config
        let spareBytes = disk.available - max(config.diskMinFreeBytes, config.diskThrottleFreeBytes)
        guard running.insert(name).inserted else { return }
        loop.work.run(in: .maintenance(disk)) {
            Result { () throws(DiskError) in
                // This also notices `log dismiss`.
                defer { disk.savedTails?.load(name, from: disk.disk) }
                switch verdict {
                case .resolved: try disk.disk.remove(name + "/" + SavedTails.unresolvedMarker)
                // Otherwise a replica that is larger than the free space could never be repaired.
                case .copying(let end):
                    try SavedReplica.trim(name, before: end, ifLargerThan: spareBytes, on: disk.disk)
                case .needsOperator: break
                }
            }
        } completion: { [unowned self] (_: Result<Void, DiskError>) in
            // After a failure the directory stays unresolved, and the next tick tries again.
            running.remove(name)
        }
    }
}
