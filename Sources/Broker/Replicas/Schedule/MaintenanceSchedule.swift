import CommitLog
import Configuration
import CoreProperties
package import Metadata
package import Partitions
package import Vocabulary

/// The upkeep of the logs: who has to be visited when, and what all of them come to.
///
/// Costs what changes. A log is visited when it has changed (its disk's `ChangeList` says so) or when time has given it something to do;
/// one that is idle lies in a list and is not looked at.
package final class MaintenanceSchedule {
    private struct Entry {
        let partition: Partition
        let directory: Int
        var sizeBytes: Int64 = 0
        var segments = 0
        var producerCount: Int = 0
        var isOffline: Bool
        var isClosed = false
        var lastRetention: Timestamp
        /// Under which time it stands in the lists; nil: it does not.
        var retentionDue: Timestamp?
        var checkpointDue: Instant?
    }

    /// What waits for the next round over a directory's logs.
    private struct Waiting {
        var changed = UniqueList()
        /// Of topics with `flush.ms` or `flush.messages`, and perhaps not synced.
        var flushes = UniqueList()
        var chores: [(partition: TopicIDPartition, duty: Duties)] = []
        var permits: [TopicIDPartition: Offset] = [:]
        var isSurveyDue = false
        var isRoundUnderWay = false
    }

    private static let retryMs: Int64 = 10_000

    private var entries = [TopicIDPartition: Entry]()
    private var waiting: [Waiting]
    private var retention = DueList<Timestamp, TopicIDPartition>()
    private var checkpoints = DueList<Instant, TopicIDPartition>()
    /// Topics with `flush.ms` or `flush.messages`.
    private var flushing: Set<TopicID> = []

    private var retentionMs: Int64 = 300_000
    private var checkpointMs: Int64 = 60_000
    private var surveyMs: Int64 = 5000
    /// `replica.lag.time.max.ms`.
    package private(set) var lagMaxMs: Int64 = 30_000
    private var nextSurvey: Instant
    private var lastTick: Instant
    private var lastTime: Timestamp = 0
    package private(set) var nextTick: Instant

    /// Partitions with followers that lacked records when they were visited last, and how many.
    private var lags = [TopicIDPartition: Int64]()
    package var replicaLagMax: Int64 { lags.values.max() ?? 0 }

    /// Partitions in which a transaction was open when they were visited last: where it begins, and since when it was seen there.
    private var openTransactions = [TopicIDPartition: (at: Offset, since: Instant)]()

    /// For how long one has held back readers, of the partitions led here.
    package func longestTransactionMs(now: Instant) -> Int64 {
        openTransactions.lazy.filter { self.entries[$0.key]?.partition.isLed ?? false }.map { (now - $0.value.since) / 1_000_000 }.max() ?? 0
    }

    /// How many logs were visited so far.
    package private(set) var visits: UInt64 = 0
    package private(set) var logBytes: Int64 = 0
    package private(set) var segments = 0
    package private(set) var offlineCount = 0
    package private(set) var closedCount = 0
    package var count: Int { entries.count }

    init(directories: Int, _ configs: TopicConfigs, now: Moment) {
        waiting = Array(repeating: Waiting(), count: directories)
        lastTick = now.instant
        nextTick = now.instant
        nextSurvey = now.instant
        configure(configs, now: now)
    }

    // MARK: - Settings

    func configure(_ configs: TopicConfigs, now: Moment) {
        let before = (retentionMs, checkpointMs)
        retentionMs = max(1, configs[LogProperties.retentionCheckIntervalMs])
        checkpointMs = max(1, configs[LogProperties.flushOffsetCheckpointIntervalMs])
        lagMaxMs = max(1, configs[ReplicationProperties.lagTimeMaxMs])
        surveyMs = max(1, min(configs[ReplicationProperties.highWatermarkCheckpointIntervalMs], lagMaxMs / 2))
        nextSurvey = min(nextSurvey, now.instant.adding(milliseconds: surveyMs))
        setTick()
        // What is due sooner now is found by looking.
        if before != (retentionMs, checkpointMs) { for partition in partitions() { partition.noteChange() } }
    }

    func topicChanged(_ id: TopicID, _ config: TopicConfig) {
        let flushes = config.log.flushMs != .max || config.log.flushMessages != .max
        if flushes { flushing.insert(id) } else { flushing.remove(id) }
        setTick()
    }

    func topicRemoved(_ id: TopicID) {
        flushing.remove(id)
        setTick()
    }

    private func setTick() {
        let tickMs = min(1000, retentionMs, surveyMs, checkpointMs, flushing.isEmpty ? 1000 : 100)
        nextTick = lastTick.adding(milliseconds: tickMs)
    }

    // MARK: - Partitions

    func add(_ partition: Partition, in directory: Int, now: Moment) {
        let isOffline = partition.offlineReason != nil
        entries[partition.key] = Entry(
            partition: partition, directory: directory, isOffline: isOffline, lastRetention: now.timestamp)
        if isOffline { offlineCount += 1 }
        partition.noteChange()
    }

    func reserveCapacity(_ count: Int) { entries.reserveCapacity(count) }

    func remove(_ partition: Partition) {
        guard entries[partition.key]?.partition === partition else { return }
        let entry = entries.removeValue(forKey: partition.key)!
        tally(entry, -1)
        lags[partition.key] = nil
        openTransactions[partition.key] = nil
    }

    package func partition(_ id: TopicIDPartition) -> Partition? { entries[id]?.partition }

    /// In their order.
    package func partitions(in directory: Int? = nil, where isIncluded: (Partition) -> Bool = { _ in true }) -> [Partition] {
        entries.values.compactMap { (directory == nil || $0.directory == directory) && isIncluded($0.partition) ? $0.partition : nil }.sorted { $0.id < $1.id }
    }

    /// The logs with the most producers come first.
    package func partitions(whereProducerCount isIncluded: (Int) -> Bool) -> [Partition] {
        entries.values.filter { isIncluded($0.producerCount) }
            .sorted { (-$0.producerCount, $0.partition.id) < (-$1.producerCount, $1.partition.id) }.map(\.partition)
    }

    private func tally(_ entry: Entry, _ sign: Int) {
        logBytes += Int64(sign) * entry.sizeBytes
        segments += sign * entry.segments
        if entry.isOffline { offlineCount += sign }
        if entry.isClosed { closedCount += sign }
    }

    // MARK: - Rounds

    /// What is to be done now, a round for each directory at most, and none where one is under way.
    ///
    /// - Parameter changes: by directory, who has changed since the last call.
    package func tick(_ changes: [[TopicIDPartition]], now: Moment) -> [MaintenanceRound.Order] {
        lastTick = now.instant
        setTick()
        for (directory, changed) in changes.enumerated() {
            for id in changed {
                guard let entry = entries[id] else { continue }  // Gone meanwhile.
                waiting[directory].changed.add(id)
                if flushing.contains(entry.partition.topicID) { waiting[directory].flushes.add(id) }
            }
        }
        if now.timestamp.milliseconds < lastTime.milliseconds - 1000 { clockWentBack(to: now.timestamp) }
        lastTime = now.timestamp
        // A deleted log's entry would stay until it is due, which may be never.
        if retention.count > 2 * entries.count + 64 {
            var seen: Set<TopicIDPartition> = []
            retention.removeAll { entries[$0]?.retentionDue != $1 || !seen.insert($0).inserted }
        }
        while let (id, time) = retention.takeNext(at: now.timestamp) {
            guard entries[id]?.retentionDue == time else { continue }  // Another time has been set since.
            entries[id]!.retentionDue = nil
            entries[id]!.lastRetention = now.timestamp
            waiting[entries[id]!.directory].chores.append((id, .retention))
        }
        while let (id, time) = checkpoints.takeNext(at: now.instant) {
            guard entries[id]?.checkpointDue == time else { continue }
            entries[id]!.checkpointDue = nil
            waiting[entries[id]!.directory].chores.append((id, .checkpoint))
        }
        if now.instant >= nextSurvey {
            nextSurvey = now.instant.adding(milliseconds: surveyMs)
            for directory in waiting.indices { waiting[directory].isSurveyDue = true }
        }
        return waiting.indices.compactMap { beginRound(in: $0) }
    }

    /// The next round applies `retention.ms` up to that offset.
    package func permitRetention(in partition: Partition, upTo end: Offset) {
        guard let entry = entries[partition.key], entry.partition === partition else { return }
        waiting[entry.directory].permits[partition.key] = end
        waiting[entry.directory].chores.append((partition.key, .retention))
    }

    package func requestRetention(in partition: Partition) {
        guard let entry = entries[partition.key], entry.partition === partition else { return }
        waiting[entry.directory].chores.append((partition.key, .retention))
    }

    /// Retention, also by size, would otherwise wait until the clock has caught up.
    private func clockWentBack(to time: Timestamp) {
        for partition in partitions() {
            entries[partition.key]!.lastRetention = time
            partition.noteChange()
        }
    }

    private func beginRound(in directory: Int) -> MaintenanceRound.Order? {
        if waiting[directory].isRoundUnderWay { return nil }
        var chores = waiting[directory].chores
        chores += waiting[directory].flushes.take().map { ($0, .flush) }
        waiting[directory].chores = []
        let changed = waiting[directory].isSurveyDue ? waiting[directory].changed.take() : []
        waiting[directory].isSurveyDue = false
        let order = MaintenanceRound.Order(
            directory: directory,
            chores: chores.compactMap { chore in entries[chore.partition].map { ($0.partition, chore.duty) } },
            changed: changed.compactMap { entries[$0]?.partition }, permits: waiting[directory].permits)
        waiting[directory].permits = [:]
        if order.chores.isEmpty, order.changed.isEmpty { return nil }
        waiting[directory].isRoundUnderWay = true
        visits += UInt64(order.chores.count + order.changed.count)
        return order
    }

    /// A round is over: what it saw says who is due when.
    package func ended(_ round: MaintenanceRound, now: Moment) {
        waiting[round.order.directory].isRoundUnderWay = false
        for partition in round.failedRetention where entries[partition.key]?.partition === partition && partition.offlineReason == nil {
            let due = Timestamp(milliseconds: now.timestamp.milliseconds + min(retentionMs, Self.retryMs))
            entries[partition.key]!.retentionDue = due
            retention.add(partition.key, at: due)
        }
        for (partition, sight) in round.sights where entries[partition.key]?.partition === partition {
            take(sight, of: partition.key, now)
            let lag = partition.replicaLag
            lags[partition.key] = lag > 0 ? lag : nil
            if let open = sight?.openTransaction {
                if openTransactions[partition.key]?.at != open { openTransactions[partition.key] = (open, now.instant) }
            } else {
                openTransactions[partition.key] = nil
            }
        }
    }

    private func take(_ sight: LogStatus?, of id: TopicIDPartition, _ now: Moment) {
        guard var entry = entries[id] else { return }
        tally(entry, -1)
        defer {
            tally(entry, 1)
            entries[id] = entry
        }
        entry.isOffline = sight == nil
        entry.isClosed = sight?.isClosed ?? false
        entry.sizeBytes = sight?.sizeBytes ?? 0
        entry.segments = sight?.segments ?? 0
        entry.producerCount = sight?.producerCount ?? 0
        guard let sight else { return }
        if sight.isUnsynced, flushing.contains(entry.partition.topicID) { waiting[entry.directory].flushes.add(id) }
        if sight.needsCheckpoint, entry.checkpointDue == nil {
            let due = now.instant.adding(milliseconds: checkpointMs)
            entry.checkpointDue = due
            checkpoints.add(id, at: due)
        }
        let earliest = Timestamp(milliseconds: entry.lastRetention.milliseconds + retentionMs)
        let due = [sight.nextRetention.map { max($0, earliest) }, sight.nextFileRemoval].compactMap { $0 }.min()
        if let due, due < entry.retentionDue ?? Timestamp(milliseconds: .max) {
            entry.retentionDue = due
            retention.add(id, at: due)
        }
    }
}

/// Partitions, each once, in the order in which they came.
private struct UniqueList {
    private var order: [TopicIDPartition] = []
    private var members: Set<TopicIDPartition> = []

    mutating func add(_ id: TopicIDPartition) { if members.insert(id).inserted { order.append(id) } }

    mutating func take() -> [TopicIDPartition] {
        defer { self = UniqueList() }
        return order
    }
}
