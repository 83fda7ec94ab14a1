package import BrokerRuntime
package import Logging
import Synchronization

/// The lowest level that is logged. All copies of the logger share it, so that it can change at run time.
package final class LogThreshold: Sendable {
    private let state: Mutex<Logger.Level>
    private let sink: LogSink

    package init(_ level: Logger.Level, reportingTo sink: LogSink) {
        state = Mutex(level)
        self.sink = sink
    }

    package var level: Logger.Level { state.withLock { $0 } }

    /// Lets the Kafka API read and change the level.
    package func attach(to root: RootLogger) {
        root.attach(level: RootLogger.Level(level)) { [self] in change(to: Logger.Level($0)) }
    }

    /// The line is written at every level: it explains why the log has become quiet.
    package func change(to level: Logger.Level) {
        let old = state.withLock { exchange(&$0, with: level) }
        if old == level { return }
        sink.write(
            .notice, "Changed the log level.",
            ["from": "\(LogFormat.name(of: old))", "to": "\(LogFormat.name(of: level))"])
    }
}

extension RootLogger.Level {
    /// Kafka has no level between INFO and WARN.
    fileprivate init(_ level: Logger.Level) {
        self = Self.allCases.last { Logger.Level($0) <= level } ?? .trace
    }
}

extension Logger.Level {
    fileprivate init(_ level: RootLogger.Level) {
        self =
            switch level {
            case .trace: .trace
            case .debug: .debug
            case .info: .info
            case .warn: .warning
            case .error: .error
            case .fatal: .critical
            }
    }
}
