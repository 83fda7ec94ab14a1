import CLinux
import Glibc
import Platform
import Synchronization

/// A command blocks SIGINT and SIGTERM, so that it can clean up. It does not see them while it waits in a write to a
/// pipe or terminal that nobody reads, so a thread ends it then.
enum StalledOutput {
    /// How long a message waits for room. -1 until the command has seen a signal.
    private static let patienceMs: Atomic<Int32> = Atomic(-1)

    static func didTakeSignal() {
        _ = patienceMs.compareExchange(expected: -1, desired: 2000, ordering: .relaxed)
    }

    /// False if an interrupted command must drop its message, because it would never end otherwise.
    static var hasRoomForMessage: Bool {
        let limit: Int32 = patienceMs.load(ordering: .relaxed)
        if limit < 0 || isReady(STDERR_FILENO, for: POLLOUT, withinMs: limit) { return true }
        patienceMs.store(0, ordering: .relaxed)
        return false
    }

    /// Call it after the signals were blocked. Later calls do nothing.
    static func exitAtInterrupt() { _ = started }

    private static let started: Void = HostThread.startWithoutSignals("output-watch") {
        // Never read, so the signal stays pending for the command.
        let signals: Int32 = nt_signalfd([SIGINT, SIGTERM], 2)
        guard signals >= 0 else { return }
        var stalledChecks: Int = 0
        while true {
            if stalledChecks == 0 { _ = isReady(signals, for: POLLIN, withinMs: -1) }
            usleep(100_000)
            let isStalled: Bool =
                isReady(signals, for: POLLIN)
                && [STDOUT_FILENO, STDERR_FILENO].contains { !isReady($0, for: POLLOUT) }
            stalledChecks = isStalled ? stalledChecks + 1 : 0
            if stalledChecks == 20 { _exit(130) }
        }
    }

    private static func isReady(_ descriptor: Int32, for event: Int32, withinMs: Int32 = 0) -> Bool {
        var poller: pollfd = pollfd(fd: descriptor, events: Int16(event), revents: 0)
        return poll(&poller, 1, withinMs) > 0
    }
}
