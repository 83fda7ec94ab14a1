package import Vocabulary

/// Why a partition lacks records, apart from compaction. A mirror follows a deletion, and keeps what is lost.
package struct LogRemovals: Hashable, Sendable {
    /// How far retention or DeleteRecords has asked to delete.
    package let deletedUpTo: Offset
    /// Covers the segment files that a sole replica has continued without, until a deletion has passed them.
    package let lost: Range<Offset>?

    package init(deletedUpTo: Offset = 0, lost: Range<Offset>? = nil) {
        (self.deletedUpTo, self.lost) = (deletedUpTo, lost)
    }

    /// Retention deletes up to the next segment, so a deletion that ends in a gap did not ask for the lost records.
    package var confirmedStart: Offset { min(deletedUpTo, lost?.lowerBound ?? deletedUpTo) }

    package func merging(_ other: LogRemovals) -> LogRemovals {
        let deleted: Offset = max(deletedUpTo, other.deletedUpTo)
        let gaps: [Range<Offset>] = [lost, other.lost].compactMap { $0 }.filter { $0.upperBound >= deleted }
        let start: Offset? = gaps.map(\.lowerBound).min()
        return LogRemovals(deletedUpTo: deleted, lost: start.map { $0..<gaps.map(\.upperBound).max()! })
    }

    func encode(to out: inout FieldWriter) {
        for offset in [deletedUpTo, lost?.lowerBound ?? 0, lost?.upperBound ?? 0] {
            out.put(zigzag: offset.value)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let (deleted, start, end): (Int64, Int64, Int64) = try (
            input.zigzag64(), input.zigzag64(), input.zigzag64()
        )
        self.init(deletedUpTo: Offset(deleted), lost: start < end ? Offset(start)..<Offset(end) : nil)
    }
}
