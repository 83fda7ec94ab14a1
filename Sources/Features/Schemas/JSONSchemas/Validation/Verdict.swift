/// Whether a value matches a schema. In this order, `min` is "and" and `max` is "or".
enum Verdict: Comparable {
    case mismatch
    /// It depends on a part of the schema that is not enforced.
    case unknown
    case match

    init(_ matches: Bool) { self = matches ? .match : .mismatch }

    /// Adds a condition. False if the result is a mismatch.
    mutating func require(_ other: Verdict) -> Bool {
        if other != .match { self = min(self, other) }
        return self != .mismatch
    }
}

/// Whether each item or property has been evaluated. Empty if no `unevaluated*` keyword needs to know.
typealias Marks = [Verdict]

extension Marks {
    /// A subschema's marks are only as certain as its verdict.
    mutating func add(_ other: Marks, upTo verdict: Verdict) {
        for index in indices { self[index] = Swift.max(self[index], Swift.min(other[index], verdict)) }
    }
}

/// Counts matches, of which some may be unknown.
struct Tally {
    private(set) var certain: Int = 0
    private(set) var possible: Int = 0

    mutating func add(_ verdict: Verdict) {
        if verdict == .match { certain += 1 }
        if verdict != .mismatch { possible += 1 }
    }

    func isBetween(_ minimum: Int, _ maximum: Int) -> Verdict {
        if possible < minimum || certain > maximum { return .mismatch }
        return certain >= minimum && possible <= maximum ? .match : .unknown
    }
}
