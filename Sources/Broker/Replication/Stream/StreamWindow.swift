import Vocabulary

/// Decides when a leader sends on a replication stream.
///
/// The bytes in flight are limited to what the follower has received in the last one to two periods. The window thus
/// doubles with each round trip, and a burst on a slow link delays other partitions by a fraction of a second.
struct StreamWindow {
    static let bytesRange: ClosedRange<Int64> = (256 << 10)...(64 << 20)
    /// A small round waits this long at most for the acknowledgement of the one before.
    static let holdMs: Int64 = 2
    private static let roundBytes: Int64 = 12 << 10
    private static let periodMinMs: Int64 = 250

    private var queued: Int64 = 0
    private var sent: Int64 = 0
    private var received: Int64 = 0
    /// `received` at the start of the previous and of the current period.
    private var history: (previous: Int64, current: Int64) = (0, 0)
    private var periodEnd: Instant = Instant(nanoseconds: .min)
    private var probe: (end: Int64, sentAt: Instant)?
    /// The shortest so far, including the follower's fsync.
    private var roundTripMs: Int64?
    private(set) var heldUntil: Instant?

    var room: Int {
        Int(
            min(Self.bytesRange.lowerBound + received - history.previous, Self.bytesRange.upperBound)
                - (queued - received))
    }

    mutating func didQueue(_ byteCount: Int) { queued += Int64(byteCount) }

    /// While a nearby follower writes one round, the next would only wait there. Here it can grow, and saves a send.
    /// - Returns: whether to send what is queued. If not, ask again after an acknowledgement or at `heldUntil`.
    mutating func endRound(now: Instant) -> Bool {
        if received < sent, queued - sent < Self.roundBytes, roundTripMs ?? .max < 2 * Self.holdMs {
            let deadline = heldUntil ?? now.adding(milliseconds: Self.holdMs)
            heldUntil = deadline
            if now < deadline { return false }
        }
        if probe == nil, queued > received { probe = (queued, now) }
        (sent, heldUntil) = (queued, nil)
        return true
    }

    mutating func acknowledged(_ byteCount: Int64, now: Instant) {
        if now >= periodEnd {
            history = (history.current, received)
            periodEnd = now.adding(milliseconds: max(Self.periodMinMs, 2 * (roundTripMs ?? 0)))
        }
        received = min(max(received, byteCount), queued)
        guard let (end, sentAt) = probe, received >= end else { return }
        (probe, roundTripMs) = (nil, min(roundTripMs ?? .max, now.milliseconds(since: sentAt)))
    }
}
