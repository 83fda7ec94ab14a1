import SystemCalls

package struct PollEvent {
    let key: UInt64
    /// Also after an error or a close, which a read reports.
    let isReadable: Bool
    let isWritable: Bool

    package init(key: UInt64, isReadable: Bool, isWritable: Bool) {
        (self.key, self.isReadable, self.isWritable) = (key, isReadable, isWritable)
    }
}

/// Waits until descriptors are ready. Each is always watched for input.
package protocol Poller: AnyObject {
    /// How often the user has asked the program to stop.
    var interruptCount: Int { get }

    /// - Returns: false if the descriptor cannot be watched, because it is always ready.
    func add(_ descriptor: Int32, key: UInt64, writes: Bool) -> Bool
    func modify(_ descriptor: Int32, key: UInt64, writes: Bool)
    func remove(_ descriptor: Int32)
    /// Appends to `events`.
    /// - Parameter timeoutMs: -1 for no limit.
    func wait(timeoutMs: Int32, _ events: inout [PollEvent])
}

/// poll(2), for a client with a few connections per broker. It leaves signals to the application.
package final class POSIXPoller: Poller {
    package let interruptCount: Int = 0
    private var entries: [pollfd] = []
    private var keys: [UInt64] = []

    package init() {}

    package func add(_ descriptor: Int32, key: UInt64, writes: Bool) -> Bool {
        entries.append(pollfd(fd: descriptor, events: Int16(writes ? POLLIN | POLLOUT : POLLIN), revents: 0))
        keys.append(key)
        return true
    }

    package func modify(_ descriptor: Int32, key: UInt64, writes: Bool) {
        remove(descriptor)
        _ = add(descriptor, key: key, writes: writes)
    }

    package func remove(_ descriptor: Int32) {
        guard let index = entries.firstIndex(where: { $0.fd == descriptor }) else { return }
        entries.remove(at: index)
        keys.remove(at: index)
    }

    package func wait(timeoutMs: Int32, _ events: inout [PollEvent]) {
        guard poll(&entries, nfds_t(keys.count), timeoutMs) > 0 else { return }
        for (entry, key) in zip(entries, keys) where entry.revents != 0 {
            events.append(
                PollEvent(
                    key: key, isReadable: entry.revents & ~Int16(POLLOUT) != 0,
                    isWritable: entry.revents & Int16(POLLOUT) != 0))
        }
    }
}
