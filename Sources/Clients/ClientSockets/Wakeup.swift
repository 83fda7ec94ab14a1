import Synchronization
import SystemCalls

/// Ends another thread's wait for its sockets.
package final class Wakeup: Sendable {
    /// Readable after `signal`.
    package let descriptor: Int32
    private let sender: Int32
    private let isSignalled: Atomic<Bool> = Atomic(false)

    /// Nil if the process is out of file descriptors.
    package init?() {
        var ends: [Int32] = [-1, -1]
        guard nt_socket_pair(&ends) == 0 else { return nil }
        (descriptor, sender) = (ends[0], ends[1])
    }

    deinit {
        close(descriptor)
        close(sender)
    }

    package func signal() {
        if !isSignalled.exchange(true, ordering: .sequentiallyConsistent) { _ = write(sender, [UInt8(0)], 1) }
    }

    /// Call it before looking for the work that was signalled.
    package func clear() {
        var bytes: UInt64 = 0
        _ = read(descriptor, &bytes, 8)
        isSignalled.store(false, ordering: .sequentiallyConsistent)
    }
}
