/// Where the last record of each key stands: what compaction goes by. Bounded: 24 bytes for each key, by the key's hash of 128 bits.
final class LastOffsets {
    private struct Slot {
        var high: UInt64 = 0
        var low: UInt64 = 0
        var offset: Int64 = -1
    }

    private var slots = [Slot](repeating: Slot(), count: 1024)
    private(set) var count = 0
    private let slotsMax: Int
    /// However much is configured.
    private static let bytesMax = 1 << 40

    init(bytesMax: Int) {
        var slots = 1024
        while 2 * slots * MemoryLayout<Slot>.stride <= min(bytesMax, Self.bytesMax) { slots *= 2 }
        slotsMax = slots
    }

    var byteCount: Int { slots.count * MemoryLayout<Slot>.stride }

    /// No more keys than that are sure to find a place.
    var room: Int { slotsMax / 4 * 3 - count }

    private static func hash(_ key: UnsafeRawBufferPointer) -> (high: UInt64, low: UInt64) {
        // Seeded anew in each process: nobody can make two keys that are one here.
        var (first, second) = (Hasher(), Hasher())
        first.combine(0)
        first.combine(bytes: key)
        second.combine(1)
        second.combine(bytes: key)
        return (UInt64(bitPattern: Int64(first.finalize())), UInt64(bitPattern: Int64(second.finalize())))
    }

    /// Where the key stands, or would.
    private func place(_ high: UInt64, _ low: UInt64) -> Int {
        var index = Int(truncatingIfNeeded: low) & (slots.count - 1)
        while slots[index].offset >= 0, slots[index].high != high || slots[index].low != low { index = (index + 1) & (slots.count - 1) }
        return index
    }

    subscript(key: UnsafeRawBufferPointer) -> Int64? {
        let (high, low) = Self.hash(key)
        let slot = slots[place(high, low)]
        return slot.offset < 0 ? nil : slot.offset
    }

    func set(_ key: UnsafeRawBufferPointer, _ offset: Int64) {
        let (high, low) = Self.hash(key)
        var index = place(high, low)
        if slots[index].offset < 0 {
            if 4 * (count + 1) > 3 * slots.count {
                grow()
                index = place(high, low)
            }
            count += 1
        }
        slots[index] = Slot(high: high, low: low, offset: offset)
    }

    private func grow() {
        let old = slots
        slots = [Slot](repeating: Slot(), count: 2 * old.count)
        for slot in old where slot.offset >= 0 { slots[place(slot.high, slot.low)] = slot }
    }
}
