import Messages

/// Finds out what has become of each task of one queue, once its group has no lag.
struct TaskAccounts {
    private(set) var coverage = ShareCoverage()
    private(set) var changeCoverage = QueueChangeCoverage()
    /// Only the group's counts of dead or expired tasks can account for these.
    private var untraced: [Int64] = []

    /// Adds a task that the last generation had to finish.
    mutating func addDue(
        _ offset: Int64, of log: RecordLedger, in generation: QueueGeneration, under rules: PossibleRules
    )
        throws(Violation)
    {
        if Self.mayBeWithheld(log[offset], under: rules) { return coverage.count(.abortedSkipped) }
        if generation.mayHaveFinished(offset) { return }
        let history = generation.history(of: offset, under: rules)
        let mayBeRemoved = Self.mayHaveLeft(offset, log)
        // A reset forgets pending dead letters, and cannot deliver a record again that has left the log.
        if generation.mayRestart(offset), mayBeRemoved { return }
        if rules.allows(.dropped) {
            if history.hasFailed { coverage.count(.droppedWithoutTopic) }
            if history.hasFailed || !log.mayBeCompacted(offset) { untraced.append(offset) }
            return
        }
        if history.hasFailed {
            throw history.violation(
                "a rejected or exhausted task has a dead letter", "no letter for offset \(offset)")
        }
        guard !history.isDelivered, mayBeRemoved else {
            throw history.violation("no task is lost", "no accept and no dead letter for offset \(offset)")
        }
        coverage.count(log.mayBeCompacted(offset) ? .compactedUnread : .expiredUnread)
        if !log.mayBeCompacted(offset) { untraced.append(offset) }
    }

    /// A group expires its tasks before retention deletes them, and `retention.ms` may be raised in between.
    private static func mayHaveLeft(_ offset: Int64, _ log: RecordLedger) -> Bool {
        log.mayBeSkipped(at: offset) || log.loss.hasRetentionChanged && log.mayBeDeleted(offset)
    }

    /// Adds a task before the offset of a reset.
    /// - Parameter mayBeDropped: the group's start offset had not passed the task when a reset skipped it.
    mutating func addSkipped(
        _ offset: Int64, of log: RecordLedger, in generations: [QueueGeneration], under rules: PossibleRules,
        mayBeDropped: Bool
    ) throws(Violation) {
        if Self.mayBeWithheld(log[offset], under: rules)
            || generations.contains(where: { $0.mayHaveFinished(offset) })
        {
            return
        }
        if mayBeDropped { return changeCoverage.count(.droppedByReset) }
        guard rules.allows(.dropped) || Self.mayHaveLeft(offset, log) else {
            throw Violation(
                "no task is lost",
                "the start offset passed offset \(offset) without an accept or a dead letter")
        }
    }

    func compare(with counts: QueueChecker.Counts, of log: RecordLedger, under rules: PossibleRules)
        throws(Violation)
    {
        let counted =
            (rules.allows(.dropped) ? counts.dead : 0) + (log.loss.isPossible ? counts.expired : 0)
        if untraced.count > counted {
            throw Violation(
                "no task is lost", "\(counted) tasks are dropped or expired, but it lacks \(untraced)")
        }
    }

    private static func mayBeWithheld(_ task: RecordLedger.Entry?, under rules: PossibleRules) -> Bool {
        rules.anyReadsCommitted && task?.transaction.map { $0.isCommitted != true } == true
    }
}
