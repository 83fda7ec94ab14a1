import Records
import Vocabulary

/// Checks that the offsets of consecutive batches rise, since no checksum covers them.
struct BatchOrder {
    private var end: Offset?
    /// A raised offset shows only at the next batch, so the search for the damage starts before the last accepted one.
    private var verifiedEnd: Offset

    /// The first batch must hold `start` or a later offset.
    init(from start: Offset) { verifiedEnd = start }

    mutating func accepts(_ header: BatchHeader, before bound: Offset) -> Bool {
        guard header.baseOffset >= end?.value ?? 0, header.lastOffset >= verifiedEnd.value,
            header.lastOffset < bound.value
        else { return false }
        (verifiedEnd, end) = (end ?? verifiedEnd, Offset(header.nextOffset))
        return true
    }

    func error(path: String) -> LogError {
        .corrupted(
            path: path, offset: verifiedEnd, position: -1,
            detail: "the offsets of the next batches are out of order")
    }
}
