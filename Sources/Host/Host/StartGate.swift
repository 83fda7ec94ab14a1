package import BrokerRuntime
import Platform

/// What the control loop says of its start and its end, and who waits for that.
package final class StartGate: Sendable {
    package enum Outcome: Sendable { case up, failed(StartError), stopped }
    private let start = Monitor<Outcome?>(nil)
    private let end = Monitor<Outcome?>(nil)

    /// The first word counts, for the start and for the end.
    package func open(_ word: Outcome) {
        Self.say(word, start)
        if case .up = word { return }
        Self.say(word, end)
    }

    private static func say(_ word: Outcome, _ monitor: Monitor<Outcome?>) {
        monitor.withLock { if $0 == nil { $0 = word } }
        monitor.wakeAll()
    }

    /// The node has come up, and has neither failed nor been told to stop.
    var isServing: Bool { start.withLock { $0 != nil } && end.withLock { $0 == nil } }

    /// Blocks until it is known.
    package func wait() -> Outcome { start.wait { $0 } }

    /// Blocks while the broker runs.
    /// - Returns: why it cannot go on; nil: it was told to stop.
    package func waitForEnd() -> StartError? {
        if case .failed(let error) = end.wait({ $0 }) { error } else { nil }
    }
}
