import Glibc
package import Logging
import Platform
import Vocabulary

/// Reports the node's state to systemd, for units with `Type=notify`. The protocol is one datagram of
/// `NAME=value` lines per report; see sd_notify(3).
package final class ServiceNotifier: Sendable {
    private enum Phase { case starting, ready, stopping }

    private struct State {
        var phase = Phase.starting
        var hasWarned = false
    }

    private static let extensionIntervalMs: Int64 = 2000
    /// Far longer than the interval, so that a busy host does not miss the deadline.
    private static let extensionMicroseconds = 60_000_000

    private let address: String
    private let logger: Logger
    /// Held while sending, so that no report about the start follows `READY=1` or `STOPPING=1`.
    private let state = Monitor(State())

    /// - Returns: nil if no service manager has set `NOTIFY_SOCKET`.
    package init?(logger: Logger) {
        guard let value = getenv("NOTIFY_SOCKET"), value.pointee != 0 else { return nil }
        address = String(cString: value)
        self.logger = logger
    }

    /// Extends the start timeout until `ready` or `stopping` is called. Log recovery and the wait for a quorum
    /// have no upper limit, and a restart would only repeat them.
    package func starting(status: @escaping @Sendable () -> String) {
        HostThread("notify") { [self] in
            while true {
                let fields = ["EXTEND_TIMEOUT_USEC=\(Self.extensionMicroseconds)", Self.field(status())]
                state.withLock { if $0.phase == .starting { send(fields, &$0) } }
                let next = SystemClock.instant().adding(milliseconds: Self.extensionIntervalMs)
                if state.wait(by: next, { $0.phase == .starting ? nil : () }) != nil { return }
            }
        }.detach()
    }

    package func ready(status: String) { enter(.ready, ["READY=1", Self.field(status)]) }

    package func stopping(status: String) { enter(.stopping, ["STOPPING=1", Self.field(status)]) }

    /// The first reason to stop is the one that `systemctl status` should show.
    private func enter(_ phase: Phase, _ fields: [String]) {
        state.withLock { state in
            guard state.phase != .stopping else { return }
            state.phase = phase
            send(fields, &state)
        }
        state.wakeAll()
    }

    /// A newline would begin another field, and systemd drops a datagram of more than 4 KiB.
    private static func field(_ status: String) -> String {
        "STATUS=" + String(Escape.terminal(status).unicodeScalars.prefix(900))
    }

    private func send(_ fields: [String], _ state: inout State) {
        guard let problem = Self.send(fields.joined(separator: "\n") + "\n", to: address), !state.hasWarned
        else { return }
        state.hasWarned = true
        logger.warning(
            "Cannot notify the service manager; correct or unset NOTIFY_SOCKET.",
            metadata: ["socket": "\(address)", "reason": "\(problem)"])
    }

    /// - Returns: why the message was not sent.
    private static func send(_ message: String, to address: String) -> String? {
        var path = Array(address.utf8)
        switch path[0] {
        case UInt8(ascii: "@"): path[0] = 0
        case UInt8(ascii: "/"): path.append(0)
        default: return "the address must begin with / or @"
        }
        var target = sockaddr_un()
        target.sun_family = sa_family_t(AF_UNIX)
        guard path.count <= MemoryLayout.size(ofValue: target.sun_path) else {
            return "the address is too long"
        }
        withUnsafeMutableBytes(of: &target.sun_path) { $0.copyBytes(from: path) }
        // An abstract name is as long as the address says, so padding would become part of it.
        let length = socklen_t(MemoryLayout<sa_family_t>.size + path.count)

        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return String(cString: strerror(errno)) }
        defer { close(descriptor) }
        // A full queue is worth a wait, since a lost READY=1 fails the start, but must not block a shutdown.
        var timeout = timeval(tv_sec: 2, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        let sent = withUnsafePointer(to: &target) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(descriptor, message, message.utf8.count, Int32(MSG_NOSIGNAL), $0, length)
            }
        }
        return sent < 0 ? String(cString: strerror(errno)) : nil
    }
}
