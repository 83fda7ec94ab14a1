import Glibc
import Synchronization

/// Holds back the lines that standard error cannot take, while a command keeps a session alive. With `2>&1`, it is as
/// slow as standard output.
package enum PendingWarnings {
    private static let bytesMax: Int = 1 << 20
    private static let queue: Mutex<Output?> = Mutex(nil)

    /// - Parameter waits: whether to wait for the remaining lines afterwards.
    package static func collect<Value>(during body: () throws -> Value, waits: () -> Bool) rethrows -> Value {
        queue.withLock { $0 = Output(waits: false, to: STDERR_FILENO) }
        defer {
            write()
            if var rest = queue.withLock({ $0.take() }), waits() { rest.flush() }
        }
        return try body()
    }

    package static func write() { queue.withLock { _ = $0?.writeWithoutWaiting() } }

    /// - Returns: false if nothing is being collected.
    static func add(_ bytes: [UInt8]) -> Bool {
        queue.withLock { queue in
            if queue?.pendingCount ?? 0 < bytesMax { queue?.append(verbatim: bytes) }
            return queue?.writeWithoutWaiting() != nil
        }
    }
}
