import Glibc
import Vocabulary

/// Carries out the verdicts of `ConnectionRates` for one acceptor: paused listeners and held connections.
struct AcceptThrottle {
    /// Beyond this, a rejected connection is closed at once: it would take a descriptor that others need.
    private static let heldMax: Int = 64

    /// By the listener's position.
    private var pausedUntil: [Int: Instant] = [:]
    private var held: [(descriptor: Int32, until: Instant)] = []
    private(set) var nextDue: Instant = .distantFuture

    mutating func pause(listenerAt position: Int, until: Instant) {
        pausedUntil[position] = until
        nextDue = min(nextDue, until)
    }

    /// Takes over the descriptor.
    mutating func hold(_ descriptor: Int32, until: Instant) {
        guard held.count < Self.heldMax else {
            close(descriptor)
            return
        }
        held.append((descriptor, until))
        nextDue = min(nextDue, until)
    }

    /// Closes the held connections that are due.
    /// - Returns: the positions of the listeners that may accept again.
    mutating func advance(to now: Instant) -> [Int] {
        guard nextDue <= now else { return [] }
        for entry in held where entry.until <= now { close(entry.descriptor) }
        held.removeAll { $0.until <= now }
        let resumed = pausedUntil.filter { $0.value <= now }.keys.sorted()
        for position in resumed { pausedUntil[position] = nil }
        nextDue = (held.map(\.until) + pausedUntil.values).min() ?? .distantFuture
        return resumed
    }

    func closeHeld() {
        for entry in held { close(entry.descriptor) }
    }
}
