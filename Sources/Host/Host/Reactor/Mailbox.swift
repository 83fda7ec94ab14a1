import CLinux
import Glibc
import Synchronization

/// Messages to one loop, from any thread. The receiver takes all of them at once; its epoll learns of them by
/// an eventfd.
///
/// Posting never blocks, since two loops that wait for each other would never wake. What bounds it is who posts:
/// a connection has one request at another loop at a time, and one cold read; a partition has one sync under way,
/// and tells a loop once that it moved on.
package final class Mailbox<Message: Sendable>: Sendable {
    package let descriptor: Int32
    private let messages = Mutex<[Message]>([])

    package init() {
        descriptor = nt_eventfd()
        if descriptor < 0 { fatalError("eventfd: \(String(cString: strerror(errno)))") }
    }

    deinit { close(descriptor) }

    package func post(_ message: Message) {
        if enqueue(message) { wake() }
    }

    /// For a sender with several messages, which wakes the receiver after the last.
    /// - Returns: whether the caller must call `wake`.
    func enqueue(_ message: Message) -> Bool {
        messages.withLock { waiting in
            waiting.append(message)
            return waiting.count == 1
        }
    }

    /// Takes everything. `box` is emptied and its room is used for what comes next.
    package func drain(into box: inout [Message]) {
        var one: UInt64 = 0
        _ = read(descriptor, &one, 8)
        take(into: &box)
    }

    /// `drain` without resetting the eventfd, for a receiver that watches it edge-triggered.
    func take(into box: inout [Message]) {
        box.removeAll(keepingCapacity: true)
        var taken = box
        box = []
        messages.withLock { swap(&$0, &taken) }
        box = taken
    }

    /// Waits for a message, at most that long.
    func wait(milliseconds: Int32) {
        var poller = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        _ = poll(&poller, 1, milliseconds)
    }

    /// Lets the receiver look, though there may be no message.
    func wake() {
        var one: UInt64 = 1
        _ = write(descriptor, &one, 8)
    }
}
