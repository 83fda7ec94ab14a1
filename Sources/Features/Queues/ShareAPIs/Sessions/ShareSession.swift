import BrokerRuntime
import Metadata
import Shares
import Synchronization
import Vocabulary

/// The partitions that a member fetches from this broker (KIP-932). Any loop may use it.
final class ShareSession: Sendable {
    struct Key: Hashable, Comparable {
        let group: ExactText
        let member: ExactText

        static func < (a: Key, b: Key) -> Bool { (a.group, a.member) < (b.group, b.member) }
    }

    private struct State {
        /// The epoch of the next request.
        var epoch: Int32 = 1
        var partitions: [TopicIDPartition] = []
        var known: Set<TopicIDPartition> = []
        var fetchCount: Int = 0
        var upstreams: Set<BrokerID> = []
        var isOpen: Bool = false
    }

    private static let partitionsMax: Int = 100_000
    /// In all sessions of a broker. Each takes about 60 bytes.
    private static let brokerPartitionsMax: Int = 2_000_000

    let key: Key
    let member: MemberHash
    let principal: Principal
    /// Marks the locks of its records. It names the connection that opened it, or that opened the session it replaced.
    let token: SessionToken
    private let state: Mutex<State> = Mutex(State())
    private let metrics: ShareMetrics

    init(_ key: Key, of principal: Principal, token: SessionToken, metrics: ShareMetrics) {
        self.key = key
        self.principal = principal
        self.token = token
        self.metrics = metrics
        member = MemberHash(key.member.text)
    }

    var isOpen: Bool { state.withLock { $0.isOpen } }
    /// The brokers that its requests were forwarded to.
    var upstreams: Set<BrokerID> { state.withLock { $0.upstreams } }

    func addUpstream(_ broker: BrokerID) { state.withLock { _ = $0.upstreams.insert(broker) } }

    /// Also restarts the rotation. Added to that of a forwarding broker, it would skip every other partition.
    /// - Returns: false if the broker has too many sessions.
    func open(limit: Int) -> Bool {
        state.withLock { state in
            guard state.isOpen || metrics.openSession(limit: limit) else { return false }
            metrics.removeSessionPartitions(state.known.count)
            state = State(upstreams: state.upstreams, isOpen: true)
            return true
        }
    }

    func close() {
        state.withLock { state in
            guard state.isOpen else { return }
            metrics.removeSessionPartitions(state.known.count)
            metrics.closeSession()
            state = State(upstreams: state.upstreams)
        }
    }

    /// - Returns: false if the request's epoch is not the expected one.
    func advance(from epoch: Int32, allowsGap: Bool) -> Bool {
        state.withLock { state in
            guard epoch == state.epoch || allowsGap && epoch > state.epoch else { return false }
            state.epoch = epoch == .max ? 1 : epoch + 1
            return true
        }
    }

    /// Adds none if there would be too many.
    func update(adding added: [TopicIDPartition], removing removed: [TopicIDPartition]) throws(ShareError) {
        try state.withLock { state throws(ShareError) in
            guard state.isOpen else { throw ShareError(.shareSessionNotFound) }
            let new = Set(added.filter { !state.known.contains($0) })
            guard state.known.count + new.count <= Self.partitionsMax else {
                throw ShareError(
                    .invalidRequest, "A share session has at most \(Self.partitionsMax) partitions.")
            }
            guard new.isEmpty || metrics.addSessionPartitions(new.count, limit: Self.brokerPartitionsMax)
            else {
                throw ShareError(
                    .shareSessionLimitReached,
                    "A broker's share sessions have at most \(Self.brokerPartitionsMax) partitions in all.")
            }
            for partition in added where state.known.insert(partition).inserted {
                state.partitions.append(partition)
            }
            if removed.isEmpty { return }
            state.known.subtract(removed)
            metrics.removeSessionPartitions(state.partitions.count - state.known.count)
            state.partitions = state.partitions.filter(state.known.contains)
        }
    }

    /// Starts at another partition each time, so that a backlog in one does not starve the others.
    func partitionsToFetch() -> [TopicIDPartition] {
        state.withLock { state in
            state.fetchCount += 1
            guard state.partitions.count > 1 else { return state.partitions }
            let first = state.fetchCount % state.partitions.count
            return Array(state.partitions[first...] + state.partitions[..<first])
        }
    }
}
