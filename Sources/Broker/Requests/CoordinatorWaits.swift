import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Delays the routing of a client's request while this broker is about to become its coordinator.
///
/// FindCoordinator can name a broker before that one has applied the metadata, opened the log or loaded the shard.
/// librdkafka's admin calls pass the resulting errors to the application.
final class CoordinatorWaits {
    struct Shard: Hashable, Comparable {
        let kind: CoordinatorKind
        /// Nil if the coordinator's topic is unknown.
        let index: Int32?

        static func < (a: Shard, b: Shard) -> Bool {
            (a.kind.topic, a.index ?? -1) < (b.kind.topic, b.index ?? -1)
        }
    }

    private struct Waiter {
        let receivedAt: Instant
        let bytes: Int
        let retry: () -> Void
    }

    private static let electedWaitMs: Int64 = 2000
    /// For metadata that another broker may have already. A misdirected request waits this long for its error.
    private static let metadataWaitMs: Int64 = 500
    /// For so long after a coordinator has moved away, its clients are redirected without a wait.
    private static let redirectMs: Int64 = 10_000
    /// Other threads make the progress, and waits are rare and short.
    private static let checkIntervalMs: Int64 = 2
    private static let bytesMax: Int = 4 << 20
    private static let bytesPerWaiter: Int = 200

    private let loop: LoopEnvironment
    private var waiters: [Shard: [Waiter]] = [:]
    private var bytes: Int = 0
    private var isCheckScheduled: Bool = false
    private var awaited: Shard?

    init(loop: LoopEnvironment) { self.loop = loop }

    /// The router reports each shard that a request needs on this broker.
    func require(_ shard: Shard, for context: RequestContext) {
        // Brokers retry their own requests, and batch those of many clients.
        if context.origin.kind != .client {
            guard case .forwarded = context.origin.proof else { return }
        }
        guard awaited == nil, bytes < Self.bytesMax, let waitMs = waitMs(for: shard) else { return }
        if loop.now < context.receivedAt.adding(milliseconds: waitMs) { awaited = shard }
    }

    /// The shard that the request which was just routed must wait for.
    func takeAwaited() -> Shard? { awaited.take() }

    func wait(for shard: Shard, _ context: RequestContext, requestBytes: Int, retry: @escaping () -> Void) {
        let size = Self.bytesPerWaiter + requestBytes
        waiters[shard, default: []].append(Waiter(receivedAt: context.receivedAt, bytes: size, retry: retry))
        bytes += size
        scheduleCheck()
    }

    /// Nil if the shard is ready, or is not expected here.
    private func waitMs(for shard: Shard) -> Int64? {
        let replica = shard.index.flatMap { loop.topic(of: shard.kind)?.partition($0) }
        if let replica, let epoch = replica.epochLed {
            return replica.shardStatus.hasLoadEnded(in: epoch) ? nil : Self.electedWaitMs
        }
        if replica?.isSuspended == true { return nil }
        let image = loop.topology.image
        guard let topic = image.topic(named: shard.kind.topic) else {
            return image.brokers.count > 1 ? Self.metadataWaitMs : nil
        }
        guard let index = shard.index, let state = image.partition(topic.id, index) else { return nil }
        let status = replica?.shardStatus
        if state.leader == loop.nodeID {
            let isOver =
                status?.hasLoadEnded(in: state.leaderEpoch) == true
                || replica?.leaderEpoch ?? .unknown > state.leaderEpoch
            return isOver ? nil : Self.electedWaitMs
        }
        let hasMovedAway = status?.hasExisted(since: loop.now.adding(milliseconds: -Self.redirectMs)) == true
        return state.isr.contains(loop.nodeID) && !hasMovedAway ? Self.metadataWaitMs : nil
    }

    private func scheduleCheck() {
        guard !isCheckScheduled, !waiters.isEmpty else { return }
        isCheckScheduled = true
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkIntervalMs)) { [unowned self] in
            for shard in waiters.keys.sorted() { resumeWaiters(of: shard) }
            isCheckScheduled = false
            scheduleCheck()
        }
    }

    private func resumeWaiters(of shard: Shard) {
        guard var waiting = waiters.removeValue(forKey: shard) else { return }
        let limitMs = waitMs(for: shard) ?? 0
        let due = Array(waiting.prefix { $0.receivedAt.adding(milliseconds: limitMs) <= loop.now })
        waiting.removeFirst(due.count)
        if !waiting.isEmpty { waiters[shard] = waiting }
        for waiter in due {
            bytes -= waiter.bytes
            waiter.retry()
        }
    }
}
