package import Vocabulary

/// Identifies one of a partition's objects in the bucket. No two writers share a name.
package struct ObjectName: Hashable, Sendable {
    /// Where a small object lies in a pack. The pack's objects share the rest of its name. See `Packing`.
    package struct PackPlace: Hashable, Sendable {
        package let series: Int64
        package var position: Int32

        package init(series: Int64, position: Int32 = 0) { (self.series, self.position) = (series, position) }
    }

    package let history: UUID128
    /// The writer's metadata offset when its upload began. A manifest refers only to objects of its predecessor and
    /// to objects with a higher offset, so one that it has left out is never used again.
    package let metadataOffset: Int64
    package let leaderEpoch: LeaderEpoch
    package var nonce: UInt64
    package var pack: PackPlace?

    package init(history: UUID128, metadataOffset: Int64, leaderEpoch: LeaderEpoch, nonce: UInt64) {
        (self.history, self.metadataOffset, self.leaderEpoch, self.nonce) = (
            history, metadataOffset, leaderEpoch, nonce
        )
    }

    package func encode(to out: inout FieldWriter) {
        out.put(history)
        out.put(zigzag: pack == nil ? metadataOffset : ~metadataOffset)
        out.put(zigzag: leaderEpoch.value)
        out.put(nonce)
        guard let pack else { return }
        out.put(zigzag: pack.series)
        out.put(zigzag: pack.position)
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        let (history, offset) = try (input.uuid(), input.zigzag64())
        try self.init(
            history: history, metadataOffset: max(offset, ~offset),
            leaderEpoch: LeaderEpoch(input.zigzag32()), nonce: input.integer(UInt64.self))
        if offset >= 0 { return }
        let place = try PackPlace(series: input.zigzag64(), position: input.zigzag32())
        guard place.position >= 0 else { throw input.malformed("negative position in a pack") }
        pack = place
    }
}

/// A byte range of an object, with its CRC-32C.
package struct ObjectRange: Hashable, Sendable {
    package let position: Int32
    package let byteCount: Int32
    package let checksum: UInt32

    package init(position: Int = 0, byteCount: Int = 0, checksum: UInt32 = 0) {
        (self.position, self.byteCount, self.checksum) = (Int32(position), Int32(byteCount), checksum)
    }

    package var bytes: Range<Int> { Int(position)..<Int(position) + Int(byteCount) }

    package func encode(to out: inout FieldWriter) {
        out.put(zigzag: position)
        out.put(zigzag: byteCount)
        out.put(checksum)
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        (position, byteCount, checksum) = try (input.zigzag32(), input.zigzag32(), input.integer(UInt32.self))
        guard position >= 0, byteCount >= 0 else { throw input.malformed("negative object range") }
    }
}
