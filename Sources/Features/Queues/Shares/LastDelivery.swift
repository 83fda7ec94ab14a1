/// What a leader remembers of a record's last delivery. It is not stored, and fits in the padding of a `TaskEntry`.
struct LastDelivery: Equatable, Sendable {
    private static let releasedBit: UInt16 = 1 << 15

    private var bits: UInt16

    init(recordCount: Int = 0) { bits = UInt16(min(recordCount, Int(Self.releasedBit - 1))) }

    /// How many records of the partition were delivered together. Nil if unknown.
    var recordCount: Int? { bits & ~Self.releasedBit == 0 ? nil : Int(bits & ~Self.releasedBit) }

    /// The member released the record itself, so it did not crash.
    var wasReleased: Bool { bits & Self.releasedBit != 0 }

    mutating func noteRelease() { bits |= Self.releasedBit }
}
