import Vocabulary

/// Where batches begin that were appended or looked up lately, so that neither the high watermark nor a consumer at
/// the log's end costs a look into the file.
struct Boundaries: Sendable {
    struct Recent: Sendable {
        let lastOffset: Int64
        let baseOffset: Int64
        /// In the segment that holds `baseOffset`.
        let position: Int64
    }
    /// Where a batch that holds an offset may begin: to be checked against the batch that stands there.
    struct Hints: Sendable {
        var exact: Int64?
        var cut: Int64?
    }
    private struct Known: Sendable {
        let offset: Int64
        let segmentBase: Int64
        let position: Int64
    }
    /// Where a slice was cut: the consumer's next question likely begins there.
    private struct Cut: Sendable {
        let segmentBase: Int64
        let position: Int64
        let offsets: ClosedRange<Int64>
    }

    private static let recentMax = 128
    /// The log's last batches, without a gap, in order; over several segments when they are small.
    private(set) var recent: [Recent] = []
    private var known: [Known] = []
    private var nextKnown = 0
    private var cuts: [Cut] = []
    private var nextCut = 0

    mutating func append(_ fresh: [Recent]) {
        let excess = recent.count + fresh.count - Self.recentMax
        // Half of them go at a time, so that it costs nothing per batch.
        if excess > 0 { recent.removeFirst(min(recent.count, max(excess, Self.recentMax / 2))) }
        for index in max(0, fresh.count - Self.recentMax)..<fresh.count { recent.append(fresh[index]) }
    }

    mutating func remember(_ offset: Offset, segmentBase: Offset, position: Int64) {
        let entry = Known(offset: offset.value, segmentBase: segmentBase.value, position: position)
        if known.count < 8 {
            known.append(entry)
        } else {
            known[nextKnown] = entry
            nextKnown = (nextKnown + 1) & 7
        }
    }

    mutating func rememberCut(segmentBase: Offset, position: Int64, offsets: ClosedRange<Int64>) {
        let cut = Cut(segmentBase: segmentBase.value, position: position, offsets: offsets)
        if cuts.count < 8 {
            cuts.append(cut)
        } else {
            cuts[nextCut] = cut
            nextCut = (nextCut + 1) & 7
        }
    }

    func hints(for offset: Offset, segmentBase: Offset) -> Hints {
        var hints = Hints()
        for entry in known where entry.offset == offset.value && entry.segmentBase == segmentBase.value {
            hints.exact = entry.position
        }
        var best: Cut?
        for cut in cuts where cut.segmentBase == segmentBase.value && cut.offsets.contains(offset.value) {
            if best.map({ $0.offsets.count > cut.offsets.count }) ?? true { best = cut }
        }
        hints.cut = best?.position
        return hints
    }

    /// The first recent batch that ends at or behind `offset`, if all before it are known to end before.
    func recentIndex(endingAtOrAfter offset: Offset) -> Int? {
        guard let first = recent.first, first.baseOffset <= offset.value else { return nil }
        let index = recent.partitionPoint(where: { $0.lastOffset >= offset.value })
        return index < recent.count ? index : nil
    }

    var firstRecentOffset: Offset? { recent.first.map { Offset($0.baseOffset) } }
}
