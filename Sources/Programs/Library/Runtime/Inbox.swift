import CLinux
import Glibc
import Platform
import Synchronization

/// Ends a thread's wait for its sockets.
final class Wakeup: Sendable {
    let descriptor: Int32

    init() throws {
        let created = nt_eventfd()
        guard created >= 0 else {
            throw NeedletailError(.unavailable, "the process is out of file descriptors")
        }
        descriptor = created
    }

    deinit { close(descriptor) }

    func signal() { _ = write(descriptor, [UInt64(1)], 8) }

    func clear() {
        var count: UInt64 = 0
        _ = read(descriptor, &count, 8)
    }
}

/// Messages from tasks to a client's thread. Each stands for a waiting task, which limits their number.
final class Inbox<Message: Sendable>: Sendable {
    let wakeup: Wakeup
    private let state: Mutex<(messages: [Message], isClosed: Bool)> = Mutex(([], false))

    init() throws { wakeup = try Wakeup() }

    var isClosed: Bool { state.withLock { $0.isClosed } }

    func post(_ message: Message) throws {
        try state.withLock {
            if $0.isClosed { throw NeedletailError.closed }
            $0.messages.append(message)
        }
        wakeup.signal()
    }

    func take() -> [Message] { state.withLock { exchange(&$0.messages, with: []) } }

    func close() {
        state.withLock { $0.isClosed = true }
        wakeup.signal()
    }
}

/// - Returns: completes when `body` has returned.
func startThread(_ name: String, _ body: @escaping @Sendable () -> Void) -> Promise<Void> {
    let end = Promise<Void>()
    HostThread.startWithoutSignals(name) {
        body()
        end.succeed(())
    }
    return end
}
