package import Vocabulary

/// A turn of one loop: the time that it was told, and what it wants of its host. The parts of a loop share it; it stays on the loop's thread.
package final class LoopTurn {
    /// With the wall clock corrected by `ClusterClock`.
    package var now: Moment
    /// The wall clock as the host read it.
    package private(set) var systemTime: Timestamp
    private let clock: ClusterClock?
    private var effects = WorkList<LoopEffect>()
    private var dirty = WorkList<BrokerConnection>()

    package init(now: Moment, clock: ClusterClock? = nil) {
        self.clock = clock
        (self.now, systemTime) = (clock?.corrected(now) ?? now, now.timestamp)
    }

    package func begin(at now: Moment) { (self.now, systemTime) = (clock?.corrected(now) ?? now, now.timestamp) }

    /// Takes a lock, so it is not for the request path.
    package var clockHistory: ClockHistory { clock?.history(at: now.instant) ?? .steady }

    /// The time against which to measure the age of stored data with that timestamp.
    package func deletionTime(for stamp: Int64) -> Timestamp { clockHistory.deletionTime(for: stamp, at: now.expiryTime) }

    package func emit(_ effect: LoopEffect) { effects.append(effect) }

    package func log(_ level: LogLine.Level, _ message: String, _ fields: [(key: String, value: String)] = []) {
        effects.append(.log(LogLine(level, message, fields)))
    }

    package var hasEffects: Bool { !effects.isEmpty }

    package func takeEffects() -> [LoopEffect] { effects.take() }

    /// Frees what the host has taken.
    package func releaseTaken() {
        effects.release()
        dirty.release()
    }

    // MARK: - Connections

    /// It has something for the host: bytes to send, or it may be read again, or it is to be closed.
    package func markDirty(_ connection: BrokerConnection) {
        if connection.isDirty || connection.isClosed { return }
        connection.isDirty = true
        dirty.append(connection)
    }

    /// Closed once what it has to send is sent.
    package func close(_ connection: BrokerConnection) {
        connection.close()
        markDirty(connection)
    }

    package var hasDirty: Bool { !dirty.isEmpty }

    package func takeDirty() -> [BrokerConnection] {
        for connection in dirty.elements { connection.isDirty = false }
        return dirty.take()
    }
}

extension Instant {
    /// Combines two wake-up times, where nil means never.
    package static func earliest(_ first: Instant?, _ second: Instant?) -> Instant? {
        guard let first, let second else { return first ?? second }
        return min(first, second)
    }
}
