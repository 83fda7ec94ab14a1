package import Vocabulary
package import Wire

/// How far a share group has read a partition, and what it has given up on.
package struct QueuePosition: Equatable, Sendable {
    /// The `lastLeaderEpoch` of a position that an operator has set in that leader epoch, and no leader has seen yet.
    package static func epochAfterReset(in epoch: Int32) -> Int32 { -3 - min(max(-1, epoch), .max - 3) }

    /// Each record below either has an entry or is finished. -1 until `share.auto.offset.reset` is applied.
    package var nextOffset: Int64 = -1
    /// The leader epoch of the record before `nextOffset`, which reveals a truncation of the log.
    package var lastLeaderEpoch: Int32 = -1
    package var deadCount: Int64 = 0
    package var expiredCount: Int64 = 0

    package init() {}

    /// The inverse of `epochAfterReset`: nil unless the position was reset, and -1 if that epoch is unknown.
    package var resetEpoch: Int32? { lastLeaderEpoch < -1 ? -3 - lastLeaderEpoch : nil }
}

/// What has happened in a queue, for metrics and log lines.
package struct QueueEvents: Equatable, Sendable {
    package var accepted: UInt64 = 0
    package var released: UInt64 = 0
    package var rejected: UInt64 = 0
    package var lockTimeouts: UInt64 = 0
    package var exhausted: UInt64 = 0
    package var expired: UInt64 = 0

    package init() {}
}

/// The delivery state of one share group in one partition, as the partition's leader keeps it (KIP-932).
///
/// Only unfinished records have entries, so a slow or delayed record holds back no other. Changes apply at once.
/// The caller stores `takeChanges`, and must not show a change to a client before that is committed.
package final class DeliveryQueue {
    package struct Acquisition: Sendable {
        package let lock: UInt32
        /// Consecutive offsets with the same delivery count.
        package let ranges: [(offsets: ClosedRange<Int64>, deliveries: Int16)]
    }

    private static let pagesPerStep: Int = 256
    /// How long a member has to reach a new leader. It could not renew its locks during the outage.
    private static let inheritedLockMinMs: Int64 = 5000

    package var rules: DeliveryRules
    package private(set) var position: QueuePosition
    private var storedPosition: QueuePosition?
    private var tasks: TaskTable = TaskTable()
    private var locks: LockTable = LockTable()
    private var events: QueueEvents = QueueEvents()
    /// Entries below were compared with the log start offset.
    private var sweptOffset: Int64 = 0
    private var logStart: Int64 = 0
    /// Every finished task from here on was accepted. Nil until this leader admits a record.
    private var acceptedFrom: Int64?

    package init(_ position: QueuePosition, rules: DeliveryRules) {
        (self.position, storedPosition) = (position, position)
        self.rules = rules
    }

    package func count(_ state: TaskEntry.State) -> Int { tasks.count(state) }
    package func entry(at offset: Int64) -> TaskEntry? { tasks[offset] }
    /// The lowest offsets that are ready, or failed.
    package func offsets(_ state: TaskEntry.State, from start: Int64 = 0, atMost count: Int) -> [Int64] {
        tasks.offsets(state, from: start, atMost: count)
    }

    /// Until the records that are ready now have been taken, `offsets` leaves out other pages. Otherwise, when
    /// records become due faster than they are read, low offsets would starve high ones.
    package func startRound() { tasks.startRound() }
    package func endRound() { tasks.endRound() }

    package var lockableCount: Int { max(0, rules.lockedRecordsMax - tasks.count(.acquired)) }

    package func takeEvents() -> QueueEvents {
        defer { events = QueueEvents() }
        return events
    }

    // MARK: - Stored state

    /// Locks stay in force, because their members may still be working.
    package func load(_ page: StoredPage, now: Moment) throws(WireError) {
        try PageFormat.decode(page.entries) { run in
            let first = page.number << TaskPage.shift + run.first
            let end = min(first + run.count, position.nextOffset)
            // A write that failed halfway can leave entries after the position. They are read from the log again.
            if end < first + run.count { tasks.markDirty(page.number) }
            guard first < end else { return }
            var entry = run.entry
            if Canary.forgetsLocks.isChosen, entry.state == .acquired { entry.state = .ready }
            if Canary.forgetsScheduledTasks.isChosen, entry.state == .delayed,
                entry.time > now.expiryTime.milliseconds
            {
                return
            }
            if entry.state == .acquired {
                // The previous leader's clock may have been far ahead.
                let leastMs = min(rules.lockMs, Self.inheritedLockMinMs)
                let leftMs = min(max(leastMs, entry.time - now.deadlineBaseMs), 2 * rules.lockMs)
                let deadline = now.instant.adding(milliseconds: leftMs)
                entry.lock = locks.add(Array(first..<end), for: run.member, nil, until: deadline)
            }
            for offset in first..<end { tasks.store(entry, at: offset) }
        }
    }

    package var hasChanges: Bool { tasks.dirtyCount > 0 || position != storedPosition }
    package var changedPageCount: Int { tasks.dirtyCount }

    /// The changed pages. They must be stored before `position`.
    package func takeChanges() -> [StoredPage] {
        storedPosition = position
        return tasks.takeDirty { locks[$0]!.member }
    }

    package func writeFailed(pages: [Int64]) {
        storedPosition = nil
        for number in pages { tasks.markDirty(number) }
    }

    // MARK: - The log

    /// Adds the log's next deliverable record.
    package func admit(_ offset: Int64, leaderEpoch: Int32, dueAt: Int64?, now: Moment) {
        invariant(offset >= position.nextOffset, "a record was admitted twice")
        if acceptedFrom == nil { acceptedFrom = offset }
        let time = now.expiryTime.milliseconds
        if let dueAt, dueAt > time + (Canary.deliversEarly.isChosen ? 200 : 0) {
            tasks[offset] = TaskEntry(time: dueAt, state: .delayed)
        } else {
            tasks[offset] = TaskEntry(time: time, state: .ready)
        }
        skip(to: offset + 1, leaderEpoch: leaderEpoch)
    }

    /// Passes offsets that hold nothing to deliver.
    package func skip(to offset: Int64, leaderEpoch: Int32) {
        guard offset >= position.nextOffset else { return }
        (position.nextOffset, position.lastLeaderEpoch) = (offset, leaderEpoch)
    }

    /// The log has lost its records from `end` on, and other records will get their offsets.
    package func truncate(to end: Int64, leaderEpoch: Int32) {
        guard end < position.nextOffset else { return }
        for (offset, entry) in tasks.entries(in: end..<position.nextOffset, pagesMax: .max).found {
            if entry.state == .acquired { locks.release(entry.lock) }
            tasks[offset] = nil
        }
        (position.nextOffset, position.lastLeaderEpoch) = (end, leaderEpoch)
    }

    /// Expires the records that retention or DeleteRecords has removed. Acquired ones may still be acknowledged.
    /// A call visits a limited number of pages, and the next one continues.
    /// - Parameter leaderEpoch: of the log's first record, which stands in for the removed one before it.
    package func followLogStart(_ start: Int64, leaderEpoch: @autoclosure () -> Int32 = -1) {
        logStart = max(logStart, start)
        if position.nextOffset < logStart {
            countExpired(logStart - position.nextOffset)
            skip(to: logStart, leaderEpoch: leaderEpoch())
        }
        guard sweptOffset < logStart else { return }
        let (found, end) = tasks.entries(in: sweptOffset..<logStart, pagesMax: Self.pagesPerStep)
        for (offset, _) in found { expire(offset) }
        sweptOffset = end
    }

    /// Gives up on the records that retention is about to remove, while their dead letters can still have copies.
    /// - Returns: where to continue, since a call visits a limited number of pages.
    package func expire(_ offsets: Range<Int64>, revokesLocks: Bool) -> Int64 {
        let (found, end) = tasks.entries(in: offsets, pagesMax: Self.pagesPerStep)
        for (offset, entry) in found {
            if entry.state == .acquired, revokesLocks {
                locks.release(entry.lock)
                tasks[offset] = TaskEntry(time: 0, deliveries: entry.deliveries, state: .delayed)
            }
            expire(offset)
        }
        return end
    }

    /// Passes the log's next record, which retention is about to remove, without a dead letter.
    package func skipExpired(_ offset: Int64, leaderEpoch: Int32) {
        invariant(offset >= position.nextOffset, "an admitted record was skipped")
        countExpired(1)
        skip(to: offset + 1, leaderEpoch: leaderEpoch)
    }

    /// The log no longer has this record.
    package func expire(_ offset: Int64) {
        guard let entry = tasks[offset], entry.storedState == .delayed else { return }
        countExpired(1)
        giveUp(offset, entry, .removedFromLog)
    }

    /// The record's transaction was aborted, so it is no task.
    package func withhold(_ offset: Int64) {
        guard tasks[offset]?.storedState == .delayed else { return }
        tasks[offset] = nil
        noteUnaccepted(offset)
    }

    private func noteUnaccepted(_ offset: Int64) { acceptedFrom = acceptedFrom.map { max($0, offset + 1) } }

    private func countExpired(_ count: Int64) {
        position.expiredCount += count
        events.expired += UInt64(count)
    }

    // MARK: - Members

    /// - Parameter offsets: ascending, and ready.
    package func acquire(_ offsets: [Int64], for member: MemberHash, _ session: SessionToken, now: Moment)
        -> Acquisition
    {
        let (id, expiry) = lock(offsets, for: member, session, now: now)
        var ranges: [(offsets: ClosedRange<Int64>, deliveries: Int16)] = []
        for offset in offsets {
            guard let entry = tasks[offset], entry.state == .ready else {
                invariantFailed("offset \(offset) is not ready")
            }
            let count = UInt8(clamping: Int(entry.deliveries) + 1)
            tasks[offset] = TaskEntry(
                time: expiry, lock: id, deliveries: count, state: .acquired,
                lastDelivery: LastDelivery(recordCount: offsets.count))
            if let last = ranges.last, last.offsets.upperBound == offset - 1, last.deliveries == count {
                ranges[ranges.count - 1].offsets = last.offsets.lowerBound...offset
            } else {
                ranges.append((offset...offset, Int16(count)))
            }
        }
        return Acquisition(lock: id, ranges: ranges)
    }

    private func lock(_ offsets: [Int64], for member: MemberHash, _ session: SessionToken, now: Moment) -> (
        id: UInt32, expiry: Int64
    ) {
        let id = locks.add(
            offsets, for: member, session, until: now.instant.adding(milliseconds: rules.lockMs))
        return (id, now.deadlineBaseMs + rules.lockMs)
    }

    package func isHeld(_ lock: UInt32, now: Moment) -> Bool {
        locks[lock].map { $0.deadline > now.instant } ?? false
    }

    /// Takes back an acquisition that never reached its member. It does not count as a delivery.
    package func cancel(_ lock: UInt32, now: Moment) {
        for (offset, entry) in held(by: lock) {
            locks.release(lock)
            let time = now.expiryTime.milliseconds
            tasks[offset] = TaskEntry(time: time, deliveries: max(1, entry.deliveries) - 1, state: .ready)
            if offset < logStart { expire(offset) }
        }
    }

    /// Applies all acknowledgements, or none.
    /// - Parameter batches: ascending, without overlaps.
    /// - Parameter keepsSession: a renewed lock stays with the session that had it, if any.
    package func acknowledge(
        _ batches: [Acknowledgement], from member: MemberHash, _ session: SessionToken,
        keepsSession: Bool = false, now: Moment
    ) throws(ShareError) {
        expireLocks(now: now)
        let batches = batches.filter { !repeatsAccept($0) }
        try check(batches, from: member)
        var renewed: [Int64] = []
        var holder = session
        for batch in batches {
            for offset in batch.offsets {
                guard var entry = tasks[offset], entry.state != .failed else { continue }
                let kind = batch.kind(at: offset)
                if kind == .renew, keepsSession, let earlier = locks[entry.lock]?.session { holder = earlier }
                if kind != .refund, kind != .charge { locks.release(entry.lock) }
                switch kind {
                case .gap: tasks[offset] = nil
                case .accept:
                    events.accepted += 1
                    tasks[offset] = nil
                case .release:
                    events.released += 1
                    entry.lastDelivery.noteRelease()
                    retry(offset, entry, now: now)
                case .reject:
                    events.rejected += 1
                    entry.deliveries = max(1, entry.deliveries)
                    giveUp(offset, entry, .rejected)
                case .renew: renewed.append(offset)
                case .refund, .charge:
                    entry.deliveries = UInt8(clamping: Int(entry.deliveries) + (kind == .charge ? 1 : -1))
                    tasks[offset] = entry
                }
            }
        }
        if renewed.isEmpty { return }
        let (id, expiry) = lock(renewed, for: member, holder, now: now)
        for offset in renewed {
            var entry = tasks[offset]!
            (entry.time, entry.lock) = (expiry, id)
            tasks[offset] = entry
        }
    }

    /// Kafka ignores every acknowledgement below the first unfinished record. That would also confirm the accept of
    /// a task that was given up, or the renewal of a lost lock.
    private func repeatsAccept(_ batch: Acknowledgement) -> Bool {
        batch.offsets.upperBound < tasks.firstOffset ?? position.nextOffset
            && batch.offsets.lowerBound >= acceptedFrom ?? .max && batch.onlyAccepts
    }

    private func check(_ batches: [Acknowledgement], from member: MemberHash) throws(ShareError) {
        var ownLock: UInt32?
        for batch in batches {
            if batch.renews, !rules.allowsRenewal {
                throw ShareError(.invalidRecordState, "The group has share.renew.acknowledge.enable=false.")
            }
            for offset in batch.offsets where batch.kind(at: offset) != .refund {
                guard let entry = tasks[offset], entry.state == .acquired,
                    entry.lock == ownLock || locks[entry.lock]?.member == member
                else {
                    throw ShareError(
                        .invalidRecordState,
                        "The member does not hold offset \(offset). Its acquisition lock may have expired.")
                }
                ownLock = entry.lock
            }
        }
    }

    /// - Parameter session: spares the locks that the member has taken on another connection.
    package func releaseAll(of member: MemberHash, in session: SessionToken, now: Moment) {
        let ids = locks.ids { $0.member == member && $0.session ?? session == session }
        for id in ids { events.released += endLock(id, now: now) }
    }

    private func held(by lock: UInt32) -> [(Int64, TaskEntry)] {
        (locks[lock]?.offsets ?? []).compactMap { offset in
            tasks[offset].flatMap { $0.lock == lock ? (offset, $0) : nil }
        }
    }

    private func endLock(_ id: UInt32, now: Moment) -> UInt64 {
        let records = held(by: id)
        for (offset, entry) in records {
            locks.release(id)
            retry(offset, entry, now: now)
        }
        return UInt64(records.count)
    }

    private func retry(_ offset: Int64, _ entry: TaskEntry, now: Moment) {
        guard entry.deliveries < rules.deliveryLimit else {
            events.exhausted += 1
            return giveUp(offset, entry, .deliveryLimit)
        }
        let delay = rules.backoffMs(afterDeliveries: Int(entry.deliveries))
        tasks[offset] = TaskEntry(
            time: delay > 0 ? now.deadlineBaseMs + delay : now.expiryTime.milliseconds,
            deliveries: entry.deliveries,
            state: delay > 0 ? .delayed : .ready, lastDelivery: entry.lastDelivery)
        if offset < logStart { expire(offset) }
    }

    // MARK: - Dead letters

    private func giveUp(_ offset: Int64, _ entry: TaskEntry, _ cause: FailureCause) {
        noteUnaccepted(offset)
        tasks[offset] = TaskEntry(time: cause.rawValue, deliveries: entry.deliveries, state: .failed)
        if rules.deadLetterTopic == nil { archive(offset) }
    }

    /// Finishes a failed record. Its dead letter must be durable, if the group has a dead-letter topic.
    package func archive(_ offset: Int64) {
        guard let entry = tasks[offset], entry.state == .failed else { return }
        if entry.time != FailureCause.removedFromLog.rawValue { position.deadCount += 1 }
        tasks[offset] = nil
    }

    // MARK: - Time

    package func advance(to now: Moment) {
        expireLocks(now: now)
        tasks.promote(dueBy: now.expiryTime.milliseconds, pagesMax: Self.pagesPerStep)
    }

    private func expireLocks(now: Moment) {
        while let id = locks.takeExpired(at: now.instant) { events.lockTimeouts += endLock(id, now: now) }
    }

    /// When to call `advance`. Due times are on the wall clock, which may jump, so this is at most a second away.
    package func nextDeadline(now: Moment) -> Instant? {
        let due = tasks.nextDueTime.map {
            now.instant.adding(milliseconds: min(1000, max(0, $0 - now.expiryTime.milliseconds)))
        }
        guard let expiry = locks.nextDeadline else { return due }
        return min(due ?? expiry, expiry)
    }
}

extension Moment {
    /// What a stored deadline counts from. `expiryTime` is 0 until a starting node has compared its clock.
    fileprivate var deadlineBaseMs: Int64 { (expiryTime > 0 ? expiryTime : timestamp).milliseconds }
}
