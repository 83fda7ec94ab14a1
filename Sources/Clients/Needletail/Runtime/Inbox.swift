import ClientSockets
import Platform
import Synchronization

extension Wakeup {
    static func make() throws -> Wakeup {
        guard let wakeup = Wakeup() else {
            throw NeedletailError(.unavailable, "the process is out of file descriptors")
        }
        return wakeup
    }
}

/// Messages from tasks to a client's thread. Each stands for a waiting task, which limits their number.
final class Inbox<Message: Sendable>: Sendable {
    let wakeup: Wakeup
    private let state: Mutex<(messages: [Message], isClosed: Bool)> = Mutex(([], false))

    init() throws { wakeup = try .make() }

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
