import Vocabulary

/// Measures a copy's lag in time. Record timestamps cannot: producers choose them, and they do not advance while the
/// source is unreachable.
struct LagClock: Sendable {
    private static let marksMax: Int = 32

    /// The source's end offsets that the copy has not reached, each with the last time at which it was seen. Ascending.
    private var marks: [(end: Int64, at: Instant)] = []
    /// The target has everything that the source had at this time.
    private(set) var completeAt: Instant?

    mutating func observe(sourceEnd end: Int64, at now: Instant) {
        if marks.last?.end == end { marks.removeLast() }
        // Dropping a mark can only overstate the lag. The one with the closest neighbours costs least.
        if marks.count == Self.marksMax,
            let index = (1..<marks.count - 1).min(by: { span(around: $0) < span(around: $1) })
        {
            marks.remove(at: index)
        }
        marks.append((end, now))
    }

    mutating func advance(to copiedEnd: Int64) {
        while let mark = marks.first, mark.end <= copiedEnd { completeAt = marks.removeFirst().at }
    }

    private func span(around index: Int) -> Int64 { marks[index + 1].at - marks[index - 1].at }
}
