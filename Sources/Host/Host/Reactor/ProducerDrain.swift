import BrokerRuntime
import Glibc
import Vocabulary

/// Lets a stopping loop take the writes that no producer would send again, before it closes its connections.
///
/// A producer with acks=0 is read until its socket is empty, and then half-closed, so that it turns to the new leader
/// while its last requests can still arrive. The listeners are closed by then, or it could return again and again.
struct ProducerDrain {
    private static let checkMs: Int64 = 5
    /// Longer than a round trip. Not every client closes its end.
    private static let quietMs: Int64 = 250

    private(set) var nextCheck: Instant
    private let start: Instant
    private let deadline: Instant
    private let finishBy: Instant
    private var halfClosed: Set<UInt64> = []
    private var quietAt: Instant

    init(forMs: Int64, thenFinishingBy finishBy: Instant, now: Instant) {
        (start, nextCheck, deadline, self.finishBy) = (now, now, now.adding(milliseconds: forMs), finishBy)
        quietAt = now
    }

    func hasExpired(at now: Instant) -> Bool { now >= deadline }

    /// The time that it has taken does not shorten the wait for other responses.
    func finishDeadline(at now: Instant) -> Instant {
        Instant(nanoseconds: finishBy.nanoseconds + (now - start))
    }

    /// - Returns: whether more writes may come from these connections.
    mutating func check(_ connections: [SocketConnection], of logic: some LoopLogic, now: Instant) -> Bool {
        nextCheck = now.adding(milliseconds: Self.checkMs)
        for connection in connections {
            guard let source = logic.drainWrites(of: connection.broker) else { continue }
            let isOpen: Bool = source == .producer && !halfClosed.contains(connection.key.word)
            if isOpen, connection.broker.wantsRead, !connection.hasBytesLeft {
                shutdown(connection.descriptor, Int32(SHUT_WR))
                halfClosed.insert(connection.key.word)
            }
            let activeAt: Instant = isOpen || connection.hasWorkLeft ? now : connection.lastActive
            quietAt = max(quietAt, activeAt.adding(milliseconds: Self.quietMs))
        }
        return now < quietAt || logic.hasForwardedWrites
    }
}
