import Synchronization

/// The only logger of the BROKER_LOGGER resource (KIP-412). Its level applies to the whole log, and is not stored.
package final class RootLogger: Sendable {
    /// Kafka's names.
    package enum Level: String, CaseIterable, Sendable {
        case trace = "TRACE"
        case debug = "DEBUG"
        case info = "INFO"
        case warn = "WARN"
        case error = "ERROR"
        case fatal = "FATAL"
    }

    package static let name = "root"

    private let state = Mutex<(level: Level, apply: (@Sendable (Level) -> Void)?)>((.info, nil))

    package init() {}

    package var level: Level { state.withLock { $0.level } }

    /// The host calls this once, before the broker serves requests.
    package func attach(level: Level, apply: @escaping @Sendable (Level) -> Void) {
        state.withLock { $0 = (level, apply) }
    }

    /// For the control loop only, which keeps changes in order.
    package func set(_ level: Level) {
        let apply = state.withLock { state in
            state.level = level
            return state.apply
        }
        apply?(level)
    }
}
