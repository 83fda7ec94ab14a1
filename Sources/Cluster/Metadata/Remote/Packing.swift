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

        /// Of the manifest before the tail. That object stays, as the page of its segments.
        package var baseNonce: UInt64?

        package init(start: Offset, baseOffset: Int64, time: Int64, oldestPack: Int64) {
            (self.start, self.baseOffset, self.time, self.oldestPack) = (start, baseOffset, time, oldestPack)
        }
    }

    /// Partitions share packs only within a series.
    package var series: Int64
    /// The metadata offset of the last pack with records of the partition. Other partitions may keep it after a merge.
    package var newestPack: Int64
    package var tail: Tail?
    /// The manifest's first segment has no batch that ends before this offset.
    package var firstStart: Offset = 0
    /// Where the last merged tail began and ended, and when it was merged.
    package var mergedStart: Offset = 0
    package var mergedEnd: Offset = 0
    package var mergeTime: Int64 = 0

    package init(series: Int64, newestPack: Int64, tail: Tail?) {
        (self.series, self.newestPack, self.tail) = (series, newestPack, tail)
    }

    package mutating func didMerge(_ offsets: Range<Offset>, at now: Timestamp) {
        (tail, mergedStart, mergedEnd, mergeTime) = (
            nil, offsets.lowerBound, offsets.upperBound, now.milliseconds
        )
    }

    func encode(to out: inout FieldWriter) {
        for value in [series, newestPack, firstStart.value, mergedStart.value, mergedEnd.value, mergeTime] {
            out.put(zigzag: value)
        }
        out.put(tail) { out, tail in
            for value in [tail.start.value, tail.baseOffset, tail.time, tail.oldestPack, tail.byteCount] {
                out.put(zigzag: value)
            }
            out.put(tail.baseNonce) { $0.put($1) }
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        (series, newestPack, firstStart) = try (input.zigzag64(), input.zigzag64(), Offset(input.zigzag64()))
        (mergedStart, mergedEnd) = try (Offset(input.zigzag64()), Offset(input.zigzag64()))
        mergeTime = try input.zigzag64()
        guard try input.boolean() else { return }
        var found = try Tail(
            start: Offset(input.zigzag64()), baseOffset: input.zigzag64(), time: input.zigzag64(),
            oldestPack: input.zigzag64())
        found.byteCount = try input.zigzag64()
        found.baseNonce = try input.boolean() ? input.integer(UInt64.self) : nil
        tail = found
    }
}

/// The packs of a series up to a metadata offset.
package struct PackRange: Hashable, Sendable {
    package let series: Int64
    package let last: Int64

    package init(series: Int64, last: Int64) { (self.series, self.last) = (series, last) }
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
