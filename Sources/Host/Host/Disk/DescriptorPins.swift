import Ports
import Synchronization

/// The part of a `FileTable` that every read and write changes: each slot's descriptor, and the calls that use it.
///
/// It is striped over many locks, so that I/O on an open file takes no lock that all loops share. A stripe's lock may
/// be taken under the table's lock, never the other way round.
final class DescriptorPins: Sendable {
    struct Entry {
        /// Nil while the slot is free, or its file is forgotten.
        var file: FileID?
        var descriptor: Int32 = -1
        var pins: Int32 = 0
        var wasUsed: Bool = false
        var isDirty: Bool = false
    }

    private final class Stripe: Sendable {
        let entries: Mutex<ContiguousArray<Entry>> = Mutex([])
        /// Keeps neighboring stripes out of one cache line.
        private let padding: (SIMD8<UInt64>, SIMD8<UInt64>) = (.zero, .zero)
    }

    private static let stripeCount: Int = 64
    private let stripes: ContiguousArray<Stripe> = ContiguousArray((0..<stripeCount).map { _ in Stripe() })

    var isAnyPinned: Bool {
        stripes.contains { stripe in stripe.entries.withLock { $0.contains { $0.pins > 0 } } }
    }

    /// Slots must be added in order.
    func add(slot: Int) { stripes[slot % Self.stripeCount].entries.withLock { $0.append(Entry()) } }

    func withEntry<Result: Sendable>(at slot: Int, _ body: (inout Entry) -> Result) -> Result {
        stripes[slot % Self.stripeCount].entries.withLock { body(&$0[slot / Self.stripeCount]) }
    }

    /// - Returns: nil, without a pin, if the file is unknown or has no descriptor now.
    func pinIfOpen(_ file: FileID) -> Int32? {
        let (index, stripe) = file.slot.quotientAndRemainder(dividingBy: Self.stripeCount)
        return stripes[stripe].entries.withLock { entries in
            guard index < entries.count, entries[index].file == file, entries[index].descriptor >= 0 else {
                return nil
            }
            entries[index].pins += 1
            entries[index].wasUsed = true
            return entries[index].descriptor
        }
    }

    /// - Returns: whether this was the last pin of a forgotten file. The caller must then recycle the slot.
    func unpin(_ file: FileID, wrote: Bool, synced: Bool) -> Bool {
        withEntry(at: file.slot) { entry in
            entry.pins -= 1
            if wrote { entry.isDirty = true }
            if synced { entry.isDirty = false }
            return entry.file == nil && entry.pins == 0
        }
    }
}

extension FileID {
    /// A file's id is its slot and the slot's generation, so that an id is never used twice.
    var slot: Int { value & 0xFFFF_FFFF }
}
