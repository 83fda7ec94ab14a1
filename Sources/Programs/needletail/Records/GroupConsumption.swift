import Admin
import Client
import ClientRuntime
import CommandSupport
import Glibc
import Vocabulary

/// Reads topics as a member of a group. A record is printed twice only if its first reader could not commit it.
final class GroupConsumption {
    private let loop: ConsumeLoop
    private let group: String
    private let groups: GroupSession
    private let member: ConsumerGroupMember
    /// Where nothing is committed yet.
    private let start: ReadStart
    private let follows: Bool
    private let timeoutMs: Int64
    private var watch: TopicWatches
    private var reading: Set<TopicPartition> = []
    private var committed: [TopicPartition: Int64] = [:]
    /// Positions in partitions that were taken away, with the committed offset at that time.
    private var revoked: [TopicPartition: (position: Int64, committed: Int64?)] = [:]
    private var nextCommit = now()
    private var nextAttempt = now()
    private var outage: (since: Instant, isReported: Bool)?
    private var isInterrupted = false

    private static let commitMs: Int64 = 1000
    private static let turnMs: Int64 = 200
    private static let retryMs: Int64 = 200
    /// How long an outage goes unreported, and how long an interrupted command tries to commit.
    private static let graceMs: Int64 = 3000

    /// - Parameter timeoutMs: of one request. With `follows`, requests to the coordinator are retried without limit.
    init(_ loop: ConsumeLoop, group: String, _ groups: GroupSession, from start: ReadStart, follows: Bool, timeoutMs: Int64) {
        self.loop = loop
        (self.group, self.groups) = (group, groups)
        member = ConsumerGroupMember(
            GroupSubscription(group: group, topics: loop.topics, rebalanceTimeoutMs: 60_000), id: "needletail-\(getpid())-\(now().nanoseconds)", groups.session)
        self.start = start
        self.follows = follows
        self.timeoutMs = timeoutMs
        watch = TopicWatches(loop, follows: follows)
        if follows { groups.session.outageTimeoutMs = timeoutMs }
    }

    func run() throws {
        defer { try? member.leave() }
        while !loop.isStopped, !isInterrupted {
            for topic in try watch.update(from: loop.view) {
                for place in reading where place.topic == topic {
                    loop.unassign(place)
                    reading.remove(place)
                }
                revoked = revoked.filter { $0.key.topic != topic }
            }
            if now() >= nextAttempt { try attempt(coordinate) }
            // `attempt` does not turn the loop, and `watch` must see every new view before records are taken.
            try loop.turn(until: now().adding(milliseconds: Self.turnMs))
            // The last turn's failures are otherwise collected only at the exit, as errors.
            if !follows || loop.isStopped || isInterrupted { loop.flush() }
            restartOutOfRange()
            if follows ? !loop.failures.isEmpty : !reading.isEmpty && loop.isFinished { break }
        }
        try commitAtExit()
        if loop.output.isClosed, !loop.positions.isEmpty {
            complain("warning: standard output was closed; group \(group) has committed records that its reader may not have processed")
        }
        try loop.finish()
    }

    /// Retention, DeleteRecords or a truncation may have removed the group's next offset.
    private func restartOutOfRange() {
        for (place, error) in loop.failures where error == .broker(.offsetOutOfRange, nil) {
            let next = loop.positions[place] ?? committed[place]
            complain(
                "warning: \(place): the next offset of group \(group)\(next.map { ", \($0)," } ?? "") is not in the log; "
                    + "continuing from the log's start, which skips or repeats records")
            loop.unassign(place)
            loop.assign(place, from: .beginning, until: follows ? .never : .atEnd)
        }
    }

    private func coordinate() throws {
        // A heartbeat acknowledges the last assignment, so that must be in effect first.
        try adoptAssignment()
        do {
            if member.isDue(at: now(), isAdopted: true) { _ = try member.heartbeat(isAdopted: true) }
        } catch ClientError.broker(.unsupportedVersion, _) {
            throw Failure.failed("the broker does not support the consumer group protocol (KIP-848); --group requires Needletail or Kafka 4.0 or later")
        } catch ClientError.broker(let code, let message) where !code.isRetriable {
            throw Failure.failed(groupProblem(group, code, message))
        }
        try adoptAssignment()
        if now() >= nextCommit { try commit() }
    }

    /// - Returns: false if the coordinator is unavailable, or the user interrupted.
    @discardableResult
    private func attempt(_ body: () throws -> Void) throws -> Bool {
        do {
            try body()
            if outage?.isReported == true { complain("reconnected to the coordinator of group \(group)") }
            outage = nil
            return true
        } catch is AdminSession.Interrupted {
            isInterrupted = true
        } catch let error as ClientError where follows && error.isRetriable {
            nextAttempt = now().adding(milliseconds: Self.retryMs)
            let (since, wasReported) = outage ?? (now(), false)
            let isLong = now() >= since.adding(milliseconds: Self.graceMs)
            if isLong, !wasReported {
                complain("warning: the coordinator of group \(group) is unavailable (\(error)); retrying")
            }
            outage = (since, isLong)
        }
        return false
    }

    /// Commits before it gives a partition up, so that the next reader continues after what was printed.
    private func adoptAssignment() throws {
        let assigned = Set(watch.ids.flatMap { name, id in member.assigned[id, default: []].map { TopicPartition(topic: name, partition: $0) } })
        if !reading.isSubset(of: assigned) { try commit() }
        for partition in reading.subtracting(assigned) {
            let position = loop.positions[partition] ?? loop.driver.machines[0].consumer.position(of: partition)?.value
            revoked[partition] = position.map { ($0, committed[partition]) }
            loop.unassign(partition)
            committed[partition] = nil
            reading.remove(partition)
        }
        let added = assigned.subtracting(reading)
        guard !added.isEmpty else { return }
        let stored = try groups.committed(group)
        for partition in added.sorted() {
            committed[partition] = stored[partition]
            // A member that was fenced during an outage continues where it was, unless another one has committed since.
            let own = revoked.removeValue(forKey: partition).flatMap { $0.committed == stored[partition] ? $0.position : nil }
            let from = (own ?? stored[partition]).map { ReadStart.offset(Offset($0)) } ?? (watch.wasRecreated(partition.topic) ? .beginning : start)
            loop.assign(partition, from: from, until: follows ? .never : .atEnd)
            if let own, own != stored[partition] { loop.resume(partition, at: own) }
        }
        reading = assigned
    }

    private func commit() throws {
        nextCommit = now().adding(milliseconds: Self.commitMs)
        let changed = loop.positions.filter { reading.contains($0.key) && committed[$0.key] != $0.value }
        if changed.isEmpty { return }
        let errors = try groups.operations.commit(changed, for: group, member: member.identity, topicIDs: watch.ids).map(\.error)
        if let denial = errors.first(where: \.isAuthorizationFailure) { throw Failure.failed(groupProblem(group, denial, nil)) }
        if let outage = errors.first(where: { $0.isRetriable && !$0.asksForMetadata }) { throw ClientError.broker(outage, nil) }
        // Otherwise others have the partitions now, and continue from the last commit.
        if errors.allSatisfy({ $0 == .none }) { committed.merge(changed) { $1 } }
    }

    private func commitAtExit() throws {
        let wasInterrupted = isInterrupted || loop.driver.isInterrupted
        let waitMs = wasInterrupted ? min(Self.graceMs, timeoutMs) : timeoutMs
        if follows { groups.session.outageTimeoutMs = min(Self.graceMs, timeoutMs) }
        let deadline = now().adding(milliseconds: waitMs)
        (isInterrupted, outage) = (false, nil)
        while try !attempt(commit) {
            if now() < deadline, !isInterrupted {
                try attempt(groups.session.pause)
                continue
            }
            let problem = "cannot commit the last offsets of group \(group), whose coordinator is unavailable; those records will be read again"
            guard wasInterrupted || isInterrupted else { throw Failure.unavailable(problem) }
            return complain("warning: \(problem)")
        }
    }
}
