import BrokerRuntime
import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Deletes the restore points between two that stay, and what only they use. An object is in the manifests of an unbroken
/// run of points. So if it is younger than the earlier point, and the later one lacks it, no other point has it.
///
/// It may leave unused objects, which go when `ObjectCollection` reaches them.
struct PointThinning {
    private static let concurrency: Int = 8

    let history: UUID128
    /// Nil if no earlier point stays.
    let earlier: String?
    let dropped: [String]
    /// The first follows the dropped ones.
    let later: [PointRetention.Summary]
    let steps: BucketSteps

    private var layout: BucketLayout { BucketLayout(history) }

    func run(then next: @escaping () -> Void) {
        steps.point(layout.points + later[0].name) { _, image in
            guard let earlier else { return sweep(image.remote, after: nil, then: next) }
            steps.point(layout.points + earlier) { sweep(image.remote, after: ($0, $1.remote), then: next) }
        }
    }

    private func sweep(
        _ logs: RemoteImage, after before: (point: RestorePoint, logs: RemoteImage)?,
        then next: @escaping () -> Void
    ) {
        var sweeps: [TopicIDPartition: PartitionSweep] = [:]
        for key in logs.uploadedPartitions where logs[key]?.manifest != before?.logs[key]?.manifest {
            // An entry that was carried over, or has no manifest, says nothing about still earlier points. But that of a
            // partition which is behind can also be younger than its point.
            let used = before?.logs[key]?.manifest?.metadataOffset(in: history)
            let exact = before?.point.behind[key] == nil ? used : nil
            let floor = exact ?? max(used ?? -1, earlier.flatMap(BucketLayout.offset) ?? -1)
            sweeps[key] = PartitionSweep(
                partition: key, manifest: logs[key]?.manifest,
                others: later.manifests(of: key, olderThan: logs[key]?.manifest, in: history),
                pointID: later[0].id, owned: [RemoteSource(history: history, url: nil, point: nil)],
                floor: Canary.thinsEarlierPoints.isChosen ? -1 : floor)
        }
        // Only compaction and a short retention leave segments behind. Otherwise the manifests are all that goes.
        let listed = sweeps.filter { key, sweep in
            guard let new = sweep.manifest, let log = logs[key] else { return false }
            guard let old = before?.logs[key]?.manifest else { return new.isBackup || log.start > 0 }
            return new.isBackup || log.start > old.end
        }
        var hasFailed = false
        let lane = BucketSteps(io: steps.io) { if !exchange(&hasFailed, with: true) { steps.fail($0) } }
        inLanes(listed.sorted { $0.key < $1.key }.map(\.value), count: Self.concurrency) { sweep, proceed in
            sweep.run(since: nil, lane.onDataLoss { _ in proceed() }, then: proceed)
        } then: {
            inSequence(dropped[...], { drop($0, sweeps, then: $1) }, then: next)
        }
    }

    private func drop(
        _ name: String, _ sweeps: [TopicIDPartition: PartitionSweep], then next: @escaping () -> Void
    ) {
        let deletePoint = { steps.delete([layout.points + name], then: next) }
        steps.onDataLoss { _ in deletePoint() }.point(layout.points + name) { _, image in
            let manifests = image.remote.uploadedPartitions.compactMap { key -> String? in
                guard let sweep = sweeps[key], let own = image.remote[key]?.manifest, own.tail == nil,
                    case let offset = own.metadataOffset(in: history),
                    offset > sweep.floor ?? -1, offset < sweep.manifest?.metadataOffset(in: history) ?? -1,
                    sweep.manifest?.isBased(on: own.name) != true,
                    !sweep.others.contains(where: { $0.name == own.name || $0.isBased(on: own.name) })
                else { return nil }
                return BucketLayout.key(own.name, .manifest, of: key)
            }
            steps.delete(manifests[...], then: deletePoint)
        }
    }
}
