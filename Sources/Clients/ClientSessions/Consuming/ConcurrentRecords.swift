package import Client
package import Vocabulary

/// Schedules a consumer's records for several handlers at once.
///
/// Records with the same partition and key run one after another. A record counts as processed only when all earlier
/// records of its partition have finished too.
///
/// A seek that retries or skips one record never passes an earlier one that is to be returned again. It is ignored
/// instead, because its own record then comes again too.
package final class ConcurrentRecords<Record> {
    package final class Job {
        /// Nil once it has finished.
        package fileprivate(set) var record: Record?
        fileprivate let key: Key
        fileprivate let checkpoint: Checkpoint
        fileprivate var nextOfKey: Job?
        /// The lowest offset to which the partition has gone back since this record was returned.
        fileprivate var rewoundTo: Int64 = .max

        package var place: TopicPartition { key.place }
        fileprivate var offset: Int64 { checkpoint.position.offset - 1 }

        fileprivate func precedes(_ other: Job) -> Bool {
            place == other.place && offset < other.offset
        }

        fileprivate init(_ record: Record, _ key: Key, _ checkpoint: Checkpoint) {
            (self.record, self.key, self.checkpoint) = (record, key, checkpoint)
        }
    }

    fileprivate struct Key: Hashable {
        let place: TopicPartition
        let bytes: [UInt8]?
    }

    /// Limits how many finished records wait behind unfinished ones, and are thus repeated after a crash.
    private static var waitingForCommitMax: Int { 10_000 }

    private let partitions: AssignedPartitions
    private let concurrency: Int
    private var unconfirmed: [TopicPartition: ArraySlice<Job>] = [:]
    private var lastOfKey: [Key: Job] = [:]
    private var ready: ArraySlice<Job> = []
    private var runningCount: Int = 0
    private var unfinishedCount: Int = 0
    private var unconfirmedCount: Int = 0
    /// The earliest failed job of the partition in which the first failure was.
    package private(set) var failed: Job?

    package init(_ partitions: AssignedPartitions, concurrency: Int) {
        (self.partitions, self.concurrency) = (partitions, concurrency)
    }

    package var isRunning: Bool { runningCount > 0 }

    /// How many records to read. Few wait for their turn, because a rebalance or a shutdown waits for them.
    package var room: Int {
        unconfirmedCount - unfinishedCount >= Self.waitingForCommitMax ? 0 : 2 * concurrency - unfinishedCount
    }

    /// Some records wait for an earlier one of their key, so those of another partition could start sooner.
    package var hasBlocked: Bool { unfinishedCount > runningCount + ready.count }

    /// - Parameter checkpoint: the position after the record.
    package func add(_ record: Record, key: [UInt8]?, in place: TopicPartition, checkpoint: Checkpoint) {
        let job: Job = Job(record, Key(place: place, bytes: key), checkpoint)
        unconfirmed[place, default: []].append(job)
        (unfinishedCount, unconfirmedCount) = (unfinishedCount + 1, unconfirmedCount + 1)
        if key != nil, let previous = lastOfKey.updateValue(job, forKey: job.key) {
            previous.nextOfKey = job
        } else {
            ready.append(job)
        }
    }

    package func start() -> Job? {
        while runningCount < concurrency, let job = ready.popFirst() {
            if withdraw(job) {
                remove(job)
            } else if failed.map(job.precedes) ?? true {
                runningCount += 1
                return job
            }
        }
        return nil
    }

    /// For a job that has not finished.
    /// - Returns: whether its record is returned again, to this member or another.
    private func withdraw(_ job: Job) -> Bool {
        let isWithdrawn: Bool = partitions.withdraw(recordBefore: job.checkpoint, in: job.place)
        if job.rewoundTo <= job.offset { return true }
        guard isWithdrawn else { return false }
        for other in unconfirmed[job.place] ?? [] where other.checkpoint.serial == job.checkpoint.serial {
            other.rewoundTo = min(other.rewoundTo, job.offset)
        }
        return true
    }

    /// Whether a record from before both `offset` and the job's own is returned again.
    private func repeatsRecord(before offset: Int64, of job: Job) -> Bool {
        let limit: Int64 = min(offset, job.offset)
        let first: Job? = unconfirmed[job.place]?.first {
            $0.record != nil && $0.checkpoint.serial == job.checkpoint.serial
        }
        if let first, first.offset < limit { _ = withdraw(first) }
        return job.rewoundTo < limit
    }

    /// - Parameter job: the one whose handler seeks, if any.
    package func seek(_ place: TopicPartition, to start: ReadStart, by job: Job?) {
        // An offset that is still unknown may lie before every record.
        let target: Int64 =
            if case .offset(let offset) = start { offset.value } else { start == .end ? .max : .min }
        if let job, job.place == place, case .offset = start, target <= job.offset + 1,
            repeatsRecord(before: target, of: job)
        {
            return
        }
        for other in unconfirmed[place] ?? [] { other.rewoundTo = min(other.rewoundTo, target) }
        partitions.seek(place, to: start)
    }

    /// Call it when no handler runs any more. The records that are not confirmed will be returned again.
    package func end() {
        if let failed, repeatsRecord(before: failed.offset, of: failed) {
            partitions.ignoreSeeks(around: failed.offset, in: failed.place)
        }
        partitions.returnUnconfirmed()
    }

    package func finish(_ job: Job) {
        runningCount -= 1
        remove(job)
    }

    /// From now on only earlier records of that partition start, so that the failed one becomes its first unfinished
    /// record, which the application can skip after `end`.
    package func fail(_ job: Job) {
        runningCount -= 1
        if failed.map(job.precedes) ?? true { failed = job }
    }

    /// After a seek back, an unfinished record can have a lower offset than a finished one that was returned before it.
    private func lowestUnfinishedAfterSeek(in place: TopicPartition) -> Int64 {
        guard let jobs = unconfirmed[place], jobs.first?.record == nil,
            jobs.first?.checkpoint.serial != jobs.last?.checkpoint.serial
        else { return .max }
        return jobs.lazy.filter { $0.record != nil }.map(\.offset).min() ?? .max
    }

    private func remove(_ job: Job) {
        invariant(job.record != nil, "a record has finished twice")
        (job.record, unfinishedCount) = (nil, unfinishedCount - 1)
        if let next = job.nextOfKey.take() { ready.append(next) } else { lastOfKey[job.key] = nil }
        let place: TopicPartition = job.place
        let limit: Int64 = lowestUnfinishedAfterSeek(in: place)
        var last: Job?
        while let first = unconfirmed[place]?.first, first.record == nil {
            unconfirmed[place]?.removeFirst()
            unconfirmedCount -= 1
            if first.offset < limit { last = first }
        }
        if Canary.confirmsUnfinishedRecords.isChosen { last = job }
        if unconfirmed[place]?.isEmpty == true {
            unconfirmed[place] = nil
            partitions.confirm(place)
        } else if let last {
            partitions.confirm(place, before: last.checkpoint)
        }
    }
}
