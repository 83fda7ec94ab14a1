import HashTreeCollections
package import Metadata
import Synchronization
package import Vocabulary

/// Decides whether a started broker has rejoined the ISR of its partitions.
///
/// The result is latched until the broker is fenced or registers again, so that a follower that lags under load
/// does not take its broker out of service.
package final class Readiness: Sendable {
    package enum Verdict: Equatable, Sendable {
        case ready
        case fenced
        case outOfSync(partitions: Int)
    }

    private struct State {
        /// The registration that is being tracked, and when it was first seen unfenced.
        var joined: (epoch: Int64, at: Instant)?
        var isLatched = false
        var offset: Offset = -1
        var lagging = 0
        var electing = 0
    }

    /// Added to `leader.election.wait.ms`. A partition that stays leaderless for longer needs an operator.
    private static let electionMarginMs: Int64 = 5000

    private let id: BrokerID
    private let electionMs: Int64
    private let state = Mutex(State())

    package init(of id: BrokerID, electionWaitMs: Int64) {
        self.id = id
        electionMs = electionWaitMs + Self.electionMarginMs
    }

    /// Scans the partitions once per image until the result is latched. An image older than the last is ignored.
    @discardableResult
    package func update(_ image: ClusterImage, now: Instant) -> Verdict {
        state.withLock { state in
            if image.lastOffset > state.offset { scan(image, into: &state, now: now) }
            guard let joined = state.joined else { return .fenced }
            let awaitsElections = now < joined.at.adding(milliseconds: electionMs)
            let pending = state.lagging + (awaitsElections ? state.electing : 0)
            if pending == 0 { state.isLatched = true }
            return state.isLatched ? .ready : .outOfSync(partitions: pending)
        }
    }

    private func scan(_ image: ClusterImage, into state: inout State, now: Instant) {
        state.offset = image.lastOffset
        guard let own = image.node(id), own.isActive else {
            state.joined = nil
            return
        }
        if state.joined?.epoch != own.epoch { (state.joined, state.isLatched) = ((own.epoch, now), false) }
        if state.isLatched { return }
        (state.lagging, state.electing) = (0, 0)
        let isActive = { (broker: BrokerID) in image.brokers[broker]?.isActive ?? false }
        for partition in image.partitions.values
        where partition.replicas.contains(id) && !partition.adding.contains(id) {
            if partition.leader != .none {
                if !partition.isr.contains(id) { state.lagging += 1 }
            } else if (partition.isr + partition.eligibleLeaders).contains(where: isActive)
                || partition.replicas.allSatisfy(isActive)
            {
                state.electing += 1
            }
        }
    }
}
