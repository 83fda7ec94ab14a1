import Synchronization

/// Limits the memory of all `SegmentTail`s of a broker.
package final class TailBudget: Sendable {
    package let bytesMax: Int
    private let used: Atomic<Int> = Atomic(0)

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    package var usedBytes: Int { used.load(ordering: .relaxed) }

    /// The disk space that a new tail reserves. A small budget needs less.
    var reservationBytesMin: Int64 { Int64(min(bytesMax / 512, 32 << 10)) }

    package var isLow: Bool { usedBytes > bytesMax / 2 }

    /// Concurrent appends can exceed the limit, each by its own size.
    func hasRoom(for byteCount: Int) -> Bool { usedBytes + byteCount + SegmentTail.blockBytes <= bytesMax }

    func reserve(_ byteCount: Int) { used.add(byteCount, ordering: .relaxed) }

    func release(_ byteCount: Int) { used.subtract(byteCount, ordering: .relaxed) }
}
