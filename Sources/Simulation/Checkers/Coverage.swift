/// Counts how often each feature occurred, so that a test can tell whether a workload exercises it.
package struct Coverage<Event: CaseIterable & Hashable & Sendable>: Equatable, Sendable,
    CustomStringConvertible
{
    private var counts: [Event: Int] = [:]

    package init() {}

    package subscript(event: Event) -> Int { counts[event] ?? 0 }

    mutating func count(_ event: Event) { counts[event, default: 0] += 1 }

    package mutating func add(_ other: Coverage) { counts.merge(other.counts, uniquingKeysWith: +) }

    package var description: String { Event.allCases.map { "\($0)=\(self[$0])" }.joined(separator: " ") }
}
