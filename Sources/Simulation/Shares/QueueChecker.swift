import Messages
import Records
import Vocabulary

/// Checks what one share group gets from one topic.
final class QueueChecker {
    /// One request of a member.
    struct Request {
        let member: String
        let client: HostID
        let broker: HostID
        let sentAt: Instant
    }

    typealias Counts = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition

    let group: String
    let log: TaskLog
    private(set) var coverage = ShareCoverage()
    /// What the last call of `checkNothingIsLost` has found.
    private(set) var finalCoverage = ShareCoverage()
    private unowned let cluster: Cluster
    private let rules: ShareRules
    private let sessionEnds: SessionEnds
    private let scratch = CodecScratch()
    private var histories: [Int64: TaskHistory] = [:]
    /// The fetch of each delivery, by offset and delivery count.
    private var fetches: [Int64: [Int: Request]] = [:]

    private var world: World { cluster.world }
    var name: String { "\(group) in \(log.topicName)" }

    init(group: String, rules: ShareRules, log: TaskLog, sessionEnds: SessionEnds, cluster: Cluster) {
        (self.group, self.rules, self.log) = (group, rules, log)
        (self.sessionEnds, self.cluster) = (sessionEnds, cluster)
    }

    private func check(_ offset: Int64, _ body: (inout TaskHistory) throws(Violation) -> Void) {
        var history = histories[offset] ?? TaskHistory(rules)
        world.check("\(name), offset \(offset)") { () throws(Violation) in
            try body(&history)
        }
        histories[offset] = history
    }

    // MARK: - Deliveries

    /// - Returns: the delivery count of each acquired offset.
    func received(_ data: ShareFetchResponse.PartitionData, for request: Request) -> [Int64: Int] {
        var counts: [Int64: Int] = [:]
        for range in data.acquiredRecords {
            for offset in range.firstOffset...range.lastOffset { counts[offset] = Int(range.deliveryCount) }
        }
        var records: [TextRecord] = []
        world.check("a fetch of \(request.member)") { () throws(Violation) in
            records = try TextRecord.decodeAll(data.records ?? [], scratch: scratch)
            guard records.map(\.offset).filter({ counts[$0] != nil }) == counts.keys.sorted() else {
                throw Violation(
                    "a response has each acquired record once",
                    "it has \(records.map(\.offset)) for \(counts.keys.sorted())")
            }
        }
        let skewsMs = cluster.pastSkewsMs
        for record in records {
            check(record.offset) { history throws(Violation) in
                let task = try log.identify(record, at: record.offset)
                try checkVisibility(of: task, latestClockMs: world.wallClockMs + skewsMs.upperBound)
                guard let count = counts[record.offset] else { return }
                try history.add(
                    TaskHistory.Delivery(
                        to: request.member, count: count, during: request.sentAt...world.now),
                    clockSpreadMs: skewsMs.upperBound - skewsMs.lowerBound
                ) { earlier in
                    let fetch = fetches[record.offset]?[earlier.count] ?? request
                    return sessionEnds.first(of: fetch.client, lockedAt: fetch.broker, since: fetch.sentAt)
                }
                fetches[record.offset, default: [:]][count] = request
                countDelivery(count, of: task, record)
            }
        }
        return counts
    }

    /// Applies also to the records that a response has without acquiring them.
    private func checkVisibility(of task: TaskLog.Task, latestClockMs: Int64) throws(Violation) {
        if let dueAt = task.dueAt, dueAt > latestClockMs {
            throw Violation("no task is delivered early", "it is due in \(dueAt - latestClockMs) ms")
        }
        guard rules.readsCommitted, let transaction = task.transaction else { return }
        guard transaction.mayBeCommitted else {
            throw Violation(
                "read_committed delivers only committed tasks", "its transaction is open or aborted")
        }
        try transaction.resolve(isCommitted: true, by: "the delivery")
    }

    private func countDelivery(_ count: Int, of task: TaskLog.Task, _ record: TextRecord) {
        coverage.count(count == 1 ? .delivery : .redelivery)
        if count == rules.deliveryLimit { coverage.count(.lastAttempt) }
        if task.dueAt != nil { coverage.count(.scheduledDelivery) }
        if task.transaction?.isCommitted == false { coverage.count(.abortedDelivery) }
        if record.isInPartialBatch, log.topic != .compacted { coverage.count(.partOfBatch) }
    }

    // MARK: - Acknowledgements

    func willSend(_ acknowledgement: TaskHistory.Acknowledgement, for offset: Int64) {
        histories[offset]?.add(acknowledgement)
    }

    /// - Parameter isApplied: nil if the response leaves that open.
    func resolve(_ sent: TaskHistory.Acknowledgement, for offset: Int64, _ request: Request, isApplied: Bool?)
    {
        guard let isApplied else { return coverage.count(.unknownOutcome) }
        guard isApplied else {
            histories[offset]?.refuse(sent.member)
            return coverage.count(.refused)
        }
        check(offset) { history throws(Violation) in try history.confirm(sent.member, at: world.now) }
        let events: [TaskHistory.Verdict: ShareEvent] = [
            .accept: .accept, .release: .release, .reject: .reject, .renew: .renew,
        ]
        coverage.count(events[sent.verdict]!)
        if !cluster.kafka.options.isBalanced, fetches[offset]?[sent.count]?.broker != request.broker {
            coverage.count(.confirmedAfterFailover)
        }
    }

    // MARK: - The end

    func add(_ letter: DeadLetter) {
        check(letter.offset) { history throws(Violation) in
            let task = try letter.copy.map { copy throws(Violation) in
                try log.identify(copy, at: letter.offset)
            }
            let mayBeRemoved = log.mayBeRemoved(at: letter.offset)
            let mayBeDelivered =
                !rules.readsCommitted || log[letter.offset]?.transaction?.mayBeCommitted != false
            guard rules.deadLetters != .dropped, mayBeDelivered, letter.cause != .removed || mayBeRemoved
            else {
                throw history.violation("only a failed task has a dead letter", "\(letter)")
            }
            guard rules.deadLetters == .withContents ? task != nil || mayBeRemoved : task == nil else {
                throw history.violation("a dead letter has a copy if its group asks for one", "\(letter)")
            }
            try history.addDeadLetter(letter.cause, deliveryCount: letter.deliveryCount)
        }
        let events: [TaskHistory.Failure: ShareEvent] = [
            .rejected: .rejectedLetter, .exhausted: .exhaustedLetter, .removed: .removedLetter,
        ]
        coverage.count(events[letter.cause]!)
    }

    /// Accounts for every task, once the group has no lag.
    func checkNothingIsLost(_ counts: Counts) throws(Violation) {
        finalCoverage = ShareCoverage()
        // Retention may have removed records before the group's first fetch. Those are not counted as expired.
        let start = log.topic == .expiring ? histories.keys.min() ?? log.endOffset : 0
        var untraced: [Int64] = []
        for offset in min(start, log.endOffset)..<log.endOffset {
            guard let task = log[offset] else { continue }
            if rules.readsCommitted, let transaction = task.transaction, transaction.isCommitted != true {
                finalCoverage.count(.abortedSkipped)
            } else if try needsCount(at: offset) {
                untraced.append(offset)
            }
        }
        let counted =
            (rules.deadLetters == .dropped ? counts.dead : 0) + (log.topic == .expiring ? counts.expired : 0)
        if untraced.count > counted {
            throw Violation(
                "no task is lost", "\(counted) tasks are dropped or expired, but it lacks \(untraced)")
        }
    }

    /// - Returns: true if only the group's count of dead or expired tasks can account for the task.
    private func needsCount(at offset: Int64) throws(Violation) -> Bool {
        let history = histories[offset] ?? TaskHistory(rules)
        if history.mayBeAccepted || history.hasDeadLetter { return false }
        if rules.deadLetters == .dropped {
            if history.hasFailed { finalCoverage.count(.droppedWithoutTopic) }
            return history.hasFailed || log.topic != .compacted || !log.mayBeRemoved(at: offset)
        }
        if history.hasFailed {
            throw history.violation(
                "a rejected or exhausted task has a dead letter", "no letter for offset \(offset)")
        }
        guard !history.isDelivered, log.mayBeRemoved(at: offset) else {
            throw history.violation("no task is lost", "no accept and no dead letter for offset \(offset)")
        }
        finalCoverage.count(log.topic == .compacted ? .compactedUnread : .expiredUnread)
        return log.topic == .expiring
    }
}
