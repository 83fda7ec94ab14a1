import BrokerRuntime
import Glibc
import Vocabulary

/// Applies the `ReadCoalescer` of each connection of one loop, with `SO_RCVLOWAT`: the kernel then reports a socket as
/// readable only when it holds that many bytes, or has been closed.
struct CoalescedReads {
    struct Waiting {
        var coalescer: ReadCoalescer = ReadCoalescer()
        fileprivate var lowWaterBytes: Int = 1
        fileprivate var deadline: Instant = .distantFuture
        /// The next request has waited once, and does not wait again for its remaining bytes.
        fileprivate var hasTimedOut: Bool = false
        fileprivate var isListed: Bool = false
    }

    private var listed: [SocketConnection] = []
    private(set) var nextDue: Instant = .distantFuture

    /// Call after each read, with what it has dispatched.
    mutating func didRead(_ connection: SocketConnection, bytes: Int, requests: Int, now: Instant) {
        let outstanding = connection.broker.outstandingRequestCount
        if connection.waiting == nil {
            guard outstanding > 1 else { return }
            connection.waiting = Waiting()
        }
        connection.waiting?.coalescer.didRead(
            bytes: bytes, requests: requests, outstanding: outstanding, now: now)
        if requests > 0 { connection.waiting?.hasTimedOut = false }
        guard connection.waiting?.hasTimedOut == false, let coalescer = connection.waiting?.coalescer else {
            return
        }
        Self.setLowWater(of: connection, to: max(1, coalescer.targetBytes - connection.input.count))
        guard coalescer.targetBytes > 0 else { return }
        let deadline = now.adding(milliseconds: coalescer.timeoutMs)
        connection.waiting?.deadline = deadline
        nextDue = min(nextDue, deadline)
        if connection.waiting?.isListed == false { listed.append(connection) }
        connection.waiting?.isListed = true
    }

    /// Ends the waits that are due.
    /// - Returns: their connections, to be read. Before Linux 4.18, epoll would not report the bytes that they hold.
    mutating func expire(at now: Instant) -> [SocketConnection] {
        guard now >= nextDue else { return [] }
        var expired: [SocketConnection] = []
        var next = Instant.distantFuture
        listed.removeAll { connection in
            guard connection.broker.hostIndex >= 0, let waiting = connection.waiting else { return true }
            if waiting.lowWaterBytes > 1 {
                if waiting.deadline > now {
                    next = min(next, waiting.deadline)
                    return false
                }
                connection.waiting?.coalescer.timedOut()
                connection.waiting?.hasTimedOut = true
                Self.setLowWater(of: connection, to: 1)
                expired.append(connection)
            }
            connection.waiting?.isListed = false
            return true
        }
        nextDue = next
        return expired
    }

    /// Call before the socket goes to another loop.
    static func cancel(_ connection: SocketConnection) {
        if connection.waiting != nil { setLowWater(of: connection, to: 1) }
    }

    private static func setLowWater(of connection: SocketConnection, to bytes: Int) {
        guard connection.waiting?.lowWaterBytes != bytes else { return }
        connection.waiting?.lowWaterBytes = bytes
        var value = Int32(bytes)
        setsockopt(
            connection.descriptor, SOL_SOCKET, SO_RCVLOWAT, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
