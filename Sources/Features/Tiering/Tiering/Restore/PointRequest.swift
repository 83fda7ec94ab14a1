import BrokerRuntime
import Metadata
import Ports
import RemoteReads
import RemoteTransfers
import Replicas
import Vocabulary

/// Requests a restore point before topics are deleted, and waits until one that began afterwards has their records.
final class PointRequest {
    private static let pollMs: Int64 = 50

    private unowned let loop: ControlEnvironment
    private unowned let controller: ControllerClient
    private let deadline: Instant
    private let completion: ([String: String]) -> Void
    private var awaited: [String]
    /// The times of the points that may have begun before the request. Nil until the controller has responded.
    private var earlierTimes: [Timestamp?]?

    /// - Parameter completion: receives the topics that are not backed up, with the reasons.
    init(
        for topics: [String], until deadline: Instant, loop: ControlEnvironment, controller: ControllerClient,
        completion: @escaping ([String: String]) -> Void
    ) {
        self.loop = loop
        self.controller = controller
        self.deadline = deadline
        self.completion = completion
        awaited = topics
    }

    func start() {
        let (image, configs, settings) = (loop.image, loop.effectiveConfigs, loop.remoteSettings)
        // Without a retention, the next point removes a deleted topic from the bucket anyway.
        guard settings.isEnabled, settings.pointRetentionMs > 0, image.metadataVersion >= .safeDefaults else {
            return completion([:])
        }
        awaited = awaited.filter {
            image.isTiered($0) && !configs.topicSettings($0).isRemoteCopyDisabled
                && !MirrorConfig.isBeingRestored($0, in: image)
        }
        poll()
    }

    private func poll() {
        let schedule: RestoreSchedule = loop.image.remote.schedule
        if let earlierTimes, let newest = schedule.newest, !earlierTimes.contains(newest.time) {
            awaited = awaited.filter { Self.mayLack($0, schedule.partial?.shortfall) }
        }
        if awaited.isEmpty { return completion([:]) }
        if let error = loop.remote.storage.counters.storeError, error.mayMeanLostBucket {
            return fail("the object store cannot be used: \(error)")
        }
        if schedule.isForked { return fail(schedule.problem ?? "uploads have stopped") }
        guard loop.now < deadline else {
            if schedule.attempt != nil, schedule.phase == nil, let problem = schedule.problem {
                return fail(problem)
            }
            return fail("the uploads have not finished in time")
        }
        guard earlierTimes == nil || schedule.phase == nil && schedule.problem == nil else {
            return pollLater()
        }
        controller.submit(.remote(.requestPoint), deadline: deadline) { [self] outcome in
            if earlierTimes == nil, case .done = outcome {
                let current: RestoreSchedule = loop.image.remote.schedule
                earlierTimes = [current.newest?.time, current.attempt?.time]
            }
            pollLater()
        }
    }

    private func pollLater() { loop.after(ms: Self.pollMs) { [self] in poll() } }

    private func fail(_ reason: String) { completion(Dictionary(awaited.map { ($0, reason) }) { $1 }) }

    /// A shortfall names only its first partitions, as `topic-index`.
    private static func mayLack(_ topic: String, _ shortfall: RestoreSchedule.Shortfall?) -> Bool {
        guard let shortfall else { return false }
        return Int(shortfall.partitionCount) > shortfall.names.count
            || shortfall.names.contains { $0.prefix(upTo: $0.lastIndex(of: "-") ?? $0.endIndex) == topic }
    }
}
