import Synchronization
package import Vocabulary

/// How fast replicas may catch up, in bytes a second (KIP-73): as a leader, as a follower, and between log directories (KIP-113).
package final class ReplicationThrottles: Sendable {
    package let leader = ByteRate()
    package let follower = ByteRate()
    package let logDirectories = ByteRate()
    package let moves: MoveThrottles = MoveThrottles()

    package init() {}
}

/// So many bytes a second. What goes at once is waited for afterwards.
package final class ByteRate: Sendable {
    private let perSecond = Atomic<Int64>(.max)
    private let freeAt = Mutex(Instant(nanoseconds: 0))
    private let chargedBytes: Atomic<Int64> = Atomic(0)
    /// However much went.
    private static let waitMaxMs: Int64 = 10_000

    /// Costs a load while there is no limit.
    package var isLimited: Bool { perSecond.load(ordering: .relaxed) != .max }

    /// - Parameter bytesPerSecond: `.max`: as fast as can be.
    package init() {}

    package func limit(to bytesPerSecond: Int64, endsWait: Bool = true) {
        // A higher rate ends the wait that the lower one imposed.
        if perSecond.exchange(bytesPerSecond, ordering: .relaxed) < bytesPerSecond, endsWait { freeAt.withLock { $0 = Instant(nanoseconds: 0) } }
    }

    package func delayMs(for byteCount: Int) -> Int64 {
        let rate = perSecond.load(ordering: .relaxed)
        if rate == .max || byteCount == 0 { return 0 }
        return rate == 0 ? Self.waitMaxMs : min(Self.waitMaxMs, Int64(byteCount) * 1000 / rate)
    }

    /// The bytes charged since the previous call.
    package func takeChargedBytes() -> Int64 { chargedBytes.exchange(0, ordering: .relaxed) }

    package func charge(_ byteCount: Int, at now: Instant) {
        if isLimited { chargedBytes.wrappingAdd(Int64(byteCount), ordering: .relaxed) }
        let ms = delayMs(for: byteCount)
        if ms == 0 { return }
        freeAt.withLock { $0 = min(max($0, now).adding(milliseconds: ms), now.adding(milliseconds: Self.waitMaxMs)) }
    }

    /// When more may go; nil: now.
    package func nextFree(after now: Instant) -> Instant? {
        if !isLimited { return nil }
        let at = freeAt.withLock { $0 }
        return at > now ? at : nil
    }
}
