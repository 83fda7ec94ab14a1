/// A set of records: those that were acknowledged, or those that one subscription has read.
///
/// It stores ranges of sequence numbers, so it grows with the streams and their gaps, and not with the records.
package final class RecordLedger {
    package struct Entry {
        package var sequences: RangeSet<Int>
        /// The highest log offset among them. `Int.max` if the broker did not tell one.
        package var lastOffset: Int

        package init(sequences: RangeSet<Int> = RangeSet(), lastOffset: Int = 0) {
            (self.sequences, self.lastOffset) = (sequences, lastOffset)
        }
    }

    enum Arrival { case inOrder, reordered, repeated }

    private struct Track {
        var earlier: RangeSet<Int> = RangeSet()
        var newest: Range<Int> = 0..<0
        var lastOffset: Int = 0
    }

    /// The number of records up to the newest of each stream, including any gaps.
    private(set) var extent: Int = 0
    private var tracks: [Track] = []
    private var indexes: [RecordStream: Int] = [:]
    /// A batch has one stream, so this spares most lookups.
    private var last: (stream: RecordStream?, index: Int) = (nil, 0)

    package var entries: [RecordStream: Entry] {
        indexes.mapValues {
            Entry(
                sequences: tracks[$0].earlier.union(RangeSet(tracks[$0].newest)),
                lastOffset: tracks[$0].lastOffset)
        }
    }

    /// - Parameter sequences: all new, or all known.
    @discardableResult
    func add(_ sequences: Range<Int>, of stream: RecordStream, lastOffset: Int) -> Arrival {
        let index = index(of: stream)
        let (newest, first) = (tracks[index].newest, sequences.lowerBound)
        tracks[index].lastOffset = max(tracks[index].lastOffset, lastOffset)
        if first < newest.upperBound {
            if newest.contains(first) || tracks[index].earlier.contains(first) { return .repeated }
            tracks[index].earlier.insert(contentsOf: sequences)
            return .reordered
        }
        if first > newest.upperBound { tracks[index].earlier.insert(contentsOf: newest) }
        tracks[index].newest = (first > newest.upperBound ? first : newest.lowerBound)..<sequences.upperBound
        extent += sequences.upperBound - newest.upperBound
        return .inOrder
    }

    /// Whether every stream has come as far here as in `other`.
    func hasReached(_ other: RecordLedger) -> Bool {
        extent >= other.extent
            && other.indexes.allSatisfy { stream, index in
                indexes[stream].map { tracks[$0].newest.upperBound } ?? 0
                    >= other.tracks[index].newest.upperBound
            }
    }

    private func index(of stream: RecordStream) -> Int {
        if last.stream == stream { return last.index }
        last = (stream, indexes[stream] ?? tracks.count)
        if last.index == tracks.count {
            indexes[stream] = last.index
            tracks.append(Track())
        }
        return last.index
    }
}
