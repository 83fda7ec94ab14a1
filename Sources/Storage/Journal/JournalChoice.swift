/// Whether one partition's records go through the journal, or are fsynced in their segment. Either is durable.
///
/// A backlog is the bytes that are not durable yet. It shows how much one fsync would cover.
package struct JournalChoice: Sendable {
    /// After so many periods without an append, the reason to bypass the journal is out of date.
    private static let idlePeriods: Int = 10

    package private(set) var isBypassing: Bool = false
    private var period: Int = 0
    private var periodBytes: Int = 0
    /// A moving average of the bytes per period.
    private var meanRate: Int = 0

    package init() {}

    private var rate: Int { max(meanRate, periodBytes) }

    /// - Parameter backlog: the journaled bytes that are not durable, with this append's.
    package mutating func appended(_ byteCount: Int, backlog: Int, _ budget: WriteBudget) {
        if budget.period != period { beginPeriod(budget) }
        periodBytes &+= byteCount
        if !isBypassing, backlog > budget.largeBytes || budget.takeLeave(rate: rate, backlog: backlog) {
            isBypassing = true
        }
    }

    /// - Parameter arrivedBytes: what was appended during the fsync.
    package mutating func syncEnded(arrivedBytes: Int, _ budget: WriteBudget) {
        guard isBypassing else { return }
        budget.noteFsync()
        guard arrivedBytes < budget.returnBytes else { return }
        // The size of an fsync would not do: each return shortens the rounds, so that all the others would follow.
        if rate < budget.smallBytes || budget.takeReturn(rate: rate) { isBypassing = false }
    }

    private mutating func beginPeriod(_ budget: WriteBudget) {
        let current: Int = budget.period
        let elapsed: Int = max(1, current - exchange(&period, with: current))
        meanRate = (meanRate + exchange(&periodBytes, with: 0)) / (1 + elapsed)
        if elapsed > Self.idlePeriods { isBypassing = false }
        if !isBypassing { budget.noteJournaled(rate: meanRate) }
    }
}
