import Glibc
import Logging
import Partitions
import Platform
import Synchronization
import Vocabulary

/// Disconnects the clients of an event loop that is blocked, as in a write to a hung disk. The loop can no longer
/// send them to another broker, and they would wait for their request timeout.
final class LoopWatchdog: Sendable {
    final class Loop: Sendable {
        fileprivate let id: LoopID
        fileprivate let turns: Atomic<UInt64> = Atomic(0)
        fileprivate let sockets: Mutex<Set<Int32>> = Mutex([])
        fileprivate let listeners: Mutex<[Int32]> = Mutex([])

        fileprivate init(id: LoopID) { self.id = id }

        fileprivate var name: String { id == .quorum ? "quorum" : "loop-\(id.index)" }

        func turnEnded() { turns.add(1, ordering: .relaxed) }
        func add(socket: Int32) { sockets.withLock { _ = $0.insert(socket) } }
        /// Must precede the socket's `close`, after which its descriptor may be another's.
        func remove(socket: Int32) { sockets.withLock { _ = $0.remove(socket) } }
        /// Must be emptied before the listeners are closed.
        func set(listeners new: [Int32]) { listeners.withLock { $0 = new } }

        /// - Returns: the number of connections.
        fileprivate func disconnect() -> Int {
            sockets.withLock { $0.count { shutdown($0, Int32(SHUT_RDWR)) == 0 } }
        }

        /// The kernel completes handshakes without the loop, so new clients would wait too.
        fileprivate func refuseWaitingClients() {
            listeners.withLock { listeners in
                for listener in listeners {
                    for _ in 0..<LoopWatchdog.refusalsMax {
                        let descriptor = Glibc.accept(listener, nil, nil)
                        if descriptor < 0 { break }
                        close(descriptor)
                    }
                }
            }
        }
    }

    private static let intervalMs: Int64 = 500
    private static let refusalsMax: Int = 4096

    private let loops: Mutex<[Loop]> = Mutex([])
    private let isStopped: Monitor<Bool> = Monitor(false)

    func watch(_ id: LoopID) -> Loop {
        let loop = Loop(id: id)
        loops.withLock { $0.append(loop) }
        return loop
    }

    /// Call before a socket is posted to another loop, which may be blocked and then never takes it.
    func assign(socket: Int32, to id: LoopID) {
        loops.withLock { $0.first { $0.id == id } }?.add(socket: socket)
    }

    /// It counts its own checks and not the time, so a pause of the whole process disconnects no client.
    /// - Parameter hasPeers: whether the clients have another broker to go to.
    @_optimize(none)
    func start(limitMs: Int64, logger: Logger, hasPeers: @escaping @Sendable () -> Bool) {
        HostThread("watchdog") { [self] in
            var seen: [String: (turns: UInt64, checks: Int64)] = [:]
            while isStopped.wait(
                by: SystemClock.instant().adding(milliseconds: Self.intervalMs), { $0 ? () : nil }) == nil
            {
                let all = loops.withLock { $0 }
                for loop in all {
                    let turns = loop.turns.load(ordering: .relaxed)
                    let checks = seen[loop.name].map { $0.turns == turns ? $0.checks + 1 : 0 } ?? 0
                    seen[loop.name] = (turns, checks)
                    let checksMax = limitMs / Self.intervalMs + 1
                    guard checks >= checksMax, hasPeers() else { continue }
                    loop.refuseWaitingClients()
                    if checks > checksMax {
                        // Other loops keep passing connections to it.
                        _ = loop.disconnect()
                        continue
                    }
                    // Only loop 0 notices stale metadata, so without it the other data loops would keep their clients.
                    let affected = loop.id == LoopID(0) ? all.filter { $0.id.index >= 0 } : [loop]
                    let count = affected.reduce(0) { $0 + $1.disconnect() }
                    logger.error(
                        "An event loop is blocked; closed its connections. Check the disks.",
                        metadata: ["thread": "\(loop.name)", "connections": "\(count)"])
                }
            }
        }.detach()
    }

    func stop() {
        isStopped.withLock { $0 = true }
        isStopped.wakeAll()
    }
}
