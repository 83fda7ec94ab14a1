import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Delays Metadata responses that would name a leader that has just died, until its successors are known.
///
/// A client asks as soon as it loses its connection, which is before the controller has acted. If librdkafka
/// gets the old leader again, it does not ask for up to a second.
final class FailoverWaits {
    enum Outcome {
        case ready
        /// This broker is shutting down, and will not wait for the failover.
        case brokerIsStopping
    }

    private static let checkMs: Int64 = 2

    private struct Wait {
        let leaders: [BrokerID]
        let deadline: Instant
        let resume: (Outcome) -> Void
    }

    private let loop: LoopEnvironment
    /// Limited by the requests that the connections may have in flight.
    private var waits: [Wait] = []

    init(loop: LoopEnvironment) { self.loop = loop }

    /// Calls `resume` at once, unless a lost broker leads a partition of `topics`.
    func afterFailover(of topics: @autoclosure () -> [TopicID], resume: @escaping (Outcome) -> Void) {
        let lost = unfencedLostBrokers()
        if lost.isEmpty { return resume(.ready) }
        let (partitions, topics) = (loop.topology.image.partitions, topics())
        let leaders = lost.filter { id in
            topics.contains { partitions.states(of: $0).contains { $0.leader == id } }
        }
        if leaders.isEmpty { return resume(.ready) }
        if waits.isEmpty { scheduleCheck() }
        let deadline = loop.now.adding(milliseconds: LostPeers.windowMs)
        waits.append(Wait(leaders: leaders, deadline: deadline, resume: resume))
    }

    private func unfencedLostBrokers() -> [BrokerID] {
        loop.broker.quorum.lostPeers.recent(at: loop.now).filter {
            loop.topology.image.brokers[$0]?.isFenced == false
        }
    }

    private func scheduleCheck() {
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkMs)) { [unowned self] in check() }
    }

    private func check() {
        let (lost, now, isStopping) = (unfencedLostBrokers(), loop.now, loop.broker.quorum.isStopping)
        let isOver = { (wait: Wait) in
            isStopping || now >= wait.deadline || !wait.leaders.contains(where: lost.contains)
        }
        let ended = waits.filter(isOver)
        waits.removeAll(where: isOver)
        if !waits.isEmpty { scheduleCheck() }
        for wait in ended { wait.resume(isStopping ? .brokerIsStopping : .ready) }
    }
}
