import CLinux
@_exported import ClientSockets
import Glibc
import Platform
import Synchronization
package import TLS

private let countsHangUp: Atomic<Bool> = Atomic(false)

/// For a command that must clean up when its terminal closes. It has no effect under `nohup`.
package func interruptOnHangUp() {
    let previous = signal(SIGHUP, SIG_IGN)
    signal(SIGHUP, previous)
    countsHangUp.store(previous == nil, ordering: .relaxed)
}

/// The poller of the tools, which can have thousands of connections. It counts SIGINT and SIGTERM.
private final class EpollPoller: Poller {
    private(set) var interruptCount: Int = 0
    private let requests: StopRequests = StopRequests()
    let epoll: Int32 = nt_epoll_create()
    private let signals: Int32 = nt_signalfd(
        [SIGINT, SIGTERM, SIGHUP], countsHangUp.load(ordering: .relaxed) ? 3 : 2)
    private var ready: [nt_event] = Array(repeating: nt_event(), count: 256)

    init() {
        nt_ignore_sigpipe()
        StalledOutput.exitAtInterrupt()
        _ = add(signals, key: .max, writes: false)
    }

    deinit {
        close(epoll)
        close(signals)
    }

    func add(_ descriptor: Int32, key: UInt64, writes: Bool) -> Bool {
        nt_epoll_add(epoll, descriptor, NT_READABLE | (writes ? NT_WRITABLE : 0), key) == 0
    }

    func modify(_ descriptor: Int32, key: UInt64, writes: Bool) {
        nt_epoll_modify(epoll, descriptor, NT_READABLE | (writes ? NT_WRITABLE : 0), key)
    }

    func remove(_ descriptor: Int32) { nt_epoll_remove(epoll, descriptor) }

    private func countInterrupt() {
        guard requests.admitSignal() else { return }
        interruptCount += 1
        StalledOutput.didTakeSignal()
    }

    func wait(timeoutMs: Int32, _ events: inout [PollEvent]) {
        let count = nt_epoll_wait(epoll, &ready, 256, timeoutMs)
        for event in ready.prefix(Int(max(0, count))) {
            if event.data == .max {
                while nt_signal_next(signals) > 0 { countInterrupt() }
            } else {
                events.append(
                    PollEvent(
                        key: event.data, isReadable: event.events & ~NT_WRITABLE != 0,
                        isWritable: event.events & NT_WRITABLE != 0))
            }
        }
    }
}

extension SocketDriver {
    package convenience init(_ machines: [Machine], tls: TLSContext?) {
        self.init(machines, tls: tls, poller: EpollPoller())
    }

    /// Ends the wait in `turn` when another tool's driver has input, so that one thread can run both.
    package func wake(for other: SocketDriver) { _ = watch((other.poller as! EpollPoller).epoll) }

    /// Runs `turn` so that it also ends when standard output has room.
    package func awaitingOutput(_ turn: () throws -> Void) rethrows {
        // Not for reading, or a terminal's typed input would end every turn.
        _ = nt_epoll_add((poller as! EpollPoller).epoll, STDOUT_FILENO, NT_WRITABLE, UInt64(STDOUT_FILENO))
        defer { poller.remove(STDOUT_FILENO) }
        try turn()
    }
}
