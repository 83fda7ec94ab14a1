package import Vocabulary

/// How a partition uses packs: objects in which a broker stores the small uploads of many partitions for one restore point.
///
/// A manifest is in one of two states. With a `tail`, it is itself in a pack, as are its segments from `tail.start` on.
/// Without one, it refers to no pack. A *merge* leads from the first to the second, by uploading the tail as one segment.
///
/// - A tail's objects are all in packs of one history and series, from `oldestPack` up to the manifest's own.
/// - No other object is added to a manifest while its tail grows.
package struct Packing: Hashable, Sendable {
    package struct Tail: Hashable, Sendable {
        package let start: Offset
        /// The metadata offset of the manifest before the tail, or else of the first pack. It identifies the tail.
        package let baseOffset: Int64
        /// When it began, in Unix milliseconds.
        package let time: Int64
        package var oldestPack: Int64
        package var byteCount: Int64 = 0

        package init(start: Offset, baseOffset: Int64, time: Int64, oldestPack: Int64) {
            (self.start, self.baseOffset, self.time, self.oldestPack) = (start, baseOffset, time, oldestPack)
        }
    }

    /// Partitions share packs only within a series.
    package let series: Int64
    /// The metadata offset of the last pack with records of the partition. Other partitions may keep it after a merge.
    package let newestPack: Int64
    package var tail: Tail?

    package init(series: Int64, newestPack: Int64, tail: Tail?) {
        (self.series, self.newestPack, self.tail) = (series, newestPack, tail)
    }

    func encode(to out: inout FieldWriter) {
        for value in [series, newestPack] { out.put(zigzag: value) }
        out.put(tail) { out, tail in
            for value in [tail.start.value, tail.baseOffset, tail.time, tail.oldestPack, tail.byteCount] {
                out.put(zigzag: value)
            }
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        (series, newestPack) = try (input.zigzag64(), input.zigzag64())
        guard try input.boolean() else { return }
        var found = try Tail(
            start: Offset(input.zigzag64()), baseOffset: input.zigzag64(), time: input.zigzag64(),
            oldestPack: input.zigzag64())
        found.byteCount = try input.zigzag64()
        tail = found
    }
}

/// One partition's new manifest in a pack.
package struct PackedUpload: Sendable {
    package let key: TopicIDPartition
    package let epoch: LeaderEpoch
    package let previous: ObjectName?
    package let state: RemoteLogState

    package init(_ key: TopicIDPartition, epoch: LeaderEpoch, previous: ObjectName?, state: RemoteLogState) {
        (self.key, self.epoch, self.previous, self.state) = (key, epoch, previous, state)
    }

    func encode(to out: inout FieldWriter) {
        key.encode(to: &out)
        out.put(zigzag: epoch.value)
        out.put(previous) { $1.encode(to: &$0) }
        state.encode(to: &out)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        try self.init(
            TopicIDPartition(from: &input), epoch: LeaderEpoch(input.zigzag32()),
            previous: input.optional(ObjectName.init(from:)), state: RemoteLogState(from: &input))
    }
}
