import Vocabulary

/// One connection's share of `RequestMemory`.
struct MemoryCharge {
    private enum Reservation {
        case none
        /// The connection is not read until there is memory for its frame.
        case waiting
        case granted(frameBytes: Int)
    }

    private var reservation: Reservation = .none
    private var chargedBytes: Int = 0
    /// The size of a request that another loop is handling.
    var forwardedBytes: Int = 0

    var isWaiting: Bool { if case .waiting = reservation { true } else { false } }
    var reservedBytes: Int { if case .granted(let bytes) = reservation { bytes } else { 0 } }

    mutating func wait() { reservation = .waiting }

    mutating func granted(_ missingBytes: Int, keptCount: Int) {
        invariant(reservedBytes == 0, "a frame has two reservations")
        reservation = .granted(frameBytes: keptCount + missingBytes)
        chargedBytes += missingBytes
    }

    mutating func update(_ memory: RequestMemory, keptCount: Int, isFrameOver: Bool, now: Instant) {
        let endsReservation = isFrameOver && reservedBytes > 0
        if endsReservation { reservation = .none }
        let bytes = max(keptCount, reservedBytes) + forwardedBytes
        if bytes == chargedBytes, !endsReservation { return }
        memory.change(by: bytes - chargedBytes, endsPlace: endsReservation, at: now)
        chargedBytes = bytes
    }
}
