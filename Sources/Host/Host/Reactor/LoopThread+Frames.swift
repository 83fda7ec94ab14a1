import BrokerRuntime
import CLinux
import Logging
import Partitions
import Vocabulary

/// What frames under way may take: room in memory, and time.
extension LoopThread {
    /// So much of a frame must have come since the last look while others wait for room.
    private static var paceBytes: Int { 192 << 10 }
    /// So many looks may find that nothing came, while there is room.
    private static var silentLooksMax: Int64 { 10 }

    // MARK: - Room

    /// Whether a large frame may be read on. If not, its connection is not read until there is a place for it.
    func mayReadOn(_ connection: SocketConnection, _ frameBytes: Int) -> Bool {
        guard let memory = connection.memory, connection.charge.reservedBytes == 0 else { return true }
        let lacking = frameBytes - connection.input.count
        let mailbox = mailbox
        let key = connection.key
        switch memory.ask(for: lacking, at: now.instant, granted: { mailbox.post(.placed(key, lacking)) }) {
        case .free: return true
        case .placed:
            connection.charge.granted(lacking, keptCount: connection.input.count)
            return true
        case .waits:
            connection.charge.wait()
            return false
        }
    }

    /// There is a place for what the connection's frame lacks.
    func placed(_ key: ConnectionKey, _ lacking: Int) {
        guard let connection = connections[key] else {
            return context.memory.change(by: -lacking, endsPlace: true, at: now.instant)
        }
        connection.seenCount = nil
        connection.charge.granted(lacking, keptCount: connection.input.count)
        updateInterest(connection)
    }

    /// Tells how much the connection holds now.
    /// - Parameter isFrameOver: the frame in hand was taken out, or goes with its connection.
    func account(_ connection: SocketConnection, isFrameOver: Bool = false) {
        guard let memory = connection.memory else { return }
        connection.charge.update(memory, keptCount: connection.input.count, isFrameOver: isFrameOver, now: now.instant)
    }

    // MARK: - Time

    /// Closes connections whose frame does not arrive, and those that never said who they are.
    func lookAtFrames() {
        guard now.instant >= nextLook else { return }
        nextLook = Instant(nanoseconds: now.instant.nanoseconds + settings.lookNanoseconds)
        closeExcessConnections()
        var closed = 0
        for connection in connections.all where isOverdue(connection) {
            drop(connection)
            closed += 1
        }
        if closed == 0 { return }
        context.logger.warning(
            "Closed connections that did not send a complete request in time.",
            metadata: ["connections": "\(closed)", "loop": "\(id.index)"])
    }

    private func isOverdue(_ connection: SocketConnection) -> Bool {
        if let greetBy = connection.greetBy, greetBy <= now.instant { return true }
        // One that is not read waits for us. But a place is to be used, whoever is to blame that it is not.
        let isRead = connection.interest & NT_READABLE != 0
        let mustProgress = isRead || connection.charge.reservedBytes > 0
        // A connection that was waiting at the previous check may have been resumed only a moment ago.
        let seen = connection.seenCount
        connection.seenCount = mustProgress ? connection.input.count : nil
        guard connection.input.count > 0, mustProgress, let seen else { return false }
        if connection.memory?.isShort ?? false { return connection.input.count - seen < Self.paceBytes }
        return isRead && now.instant - connection.lastActive >= Self.silentLooksMax * settings.lookNanoseconds
    }
}
