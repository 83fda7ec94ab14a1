import BrokerRuntime
import Glibc
package import Logging
import Platform

/// Writes audit entries whatever the log level is, and to their own file if there is one.
package struct AuditLogHandler: LogHandler {
    package var metadata: Logger.Metadata = [:]
    private var main: LineLogHandler
    private let audit: LineLogHandler
    private let threshold: LogThreshold

    package init(_ sink: LogSink, threshold: LogThreshold, audit auditSink: LogSink?) {
        self.threshold = threshold
        main = LineLogHandler(sink, level: .trace)
        audit = LineLogHandler(auditSink ?? sink, level: .info)
    }

    package var logLevel: Logger.Level {
        get { min(threshold.level, .info) }
        set { threshold.change(to: newValue) }
    }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { main[metadataKey: key] }
        set { main[metadataKey: key] = newValue }
    }

    package func log(event: LogEvent) {
        if event.metadata?[AuditEvent.field] != nil {
            audit.log(event: event)
        } else if event.level >= threshold.level {
            main.log(event: event)
        }
    }
}

extension LogSink {
    /// Appends to a file that only the owner can read. If the file is renamed or deleted, a new one replaces it
    /// within a second.
    /// - Returns: nil if it cannot be opened; `errno` has the reason.
    package static func appending(to path: String, format: LogFormat) -> LogSink? {
        @Sendable func openFile() -> Int32 { open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600) }
        let descriptor = openFile()
        guard descriptor >= 0 else { return nil }
        HostThread("audit-rotation") {
            while true {
                sleep(1)
                var (current, named) = (stat(), stat())
                if fstat(descriptor, &current) == 0, stat(path, &named) == 0, current.st_ino == named.st_ino {
                    continue
                }
                guard case let replacement = openFile(), replacement >= 0 else { continue }
                dup2(replacement, descriptor)
                close(replacement)
            }
        }.detach()
        return LogSink(descriptor: descriptor, format: format)
    }
}
