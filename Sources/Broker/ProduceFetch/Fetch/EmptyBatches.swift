import CommitLog
import Partitions
import Records
import Vocabulary

/// Keeps the empty batches that compaction leaves away from clients that cannot read them.
///
/// KafkaJS and kafka-go advance only by records, and kafka-go crashes on two empty batches in a row. Both use Fetch
/// versions below 12. Where such a response would have only empty batches, it has a control record instead.
enum EmptyBatches {
    static func areHidden(from wait: FetchWait) -> Bool { wait.version < 12 && wait.set.follower == nil }

    /// A local read skips leading empty batches, so only a single one can be left.
    static func hide(inLocal part: inout FetchFound.Part, of wait: FetchWait) {
        guard part.read.slice?.lacksRecords == true, let end = part.read.slice?.verifiedEnd
        else {
            return
        }
        (part.read.slice, part.records) = (nil, [placeholder(upTo: end.value, part.slot, of: wait)[...]])
    }

    static func hide(inRemote part: inout FetchFound.Part, of wait: FetchWait) {
        var kept: [ArraySlice<UInt8>] = []
        var emptyEnd: Int64?
        let offset = wait.set[part.slot].cursor.offset.value
        for piece in part.records {
            var (start, position) = (piece.startIndex, piece.startIndex)
            while let header = piece.withUnsafeBytes({
                try? BatchHeader($0.bytes, at: position - piece.startIndex)
            }) {
                let isEmpty = piece[position...].withUnsafeBytes {
                    header.lacksRecords(from: offset, in: $0.bytes)
                }
                if isEmpty {
                    if start < position { kept.append(piece[start..<position]) }
                    (start, emptyEnd) = (position + header.sizeInBytes, header.nextOffset)
                }
                position += header.sizeInBytes
            }
            if start < piece.endIndex { kept.append(piece[start...]) }
        }
        guard let emptyEnd else { return }
        part.records = kept.isEmpty ? [placeholder(upTo: emptyEnd, part.slot, of: wait)[...]] : kept
    }

    /// Takes the client to `end`, and delivers nothing to its application.
    private static func placeholder(upTo end: Int64, _ slot: Int, of wait: FetchWait) -> [UInt8] {
        let cursor = wait.set[slot].cursor
        // kafka-go sends version 10 without a leader epoch. It delivers control records, so it gets one below its
        // position, which every client skips. At offset 0, an empty batch takes it to offset 1.
        guard wait.version == 10, cursor.epoch == .unknown else { return placeholderBatch(end - 1..<end) }
        return cursor.offset > 0
            ? placeholderBatch(cursor.offset.value - 1..<end) : gapBatches(0..<1, leaderEpoch: -1)
    }
}
