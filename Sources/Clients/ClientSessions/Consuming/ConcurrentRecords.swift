import Client
package import Vocabulary

/// Schedules a consumer's records for several handlers at once.
///
/// Records with the same partition and key run one after another. A record counts as processed only when all earlier
/// records of its partition have finished too.
package final class ConcurrentRecords<Record> {
    package final class Job {
        /// Nil once it has finished.
        package fileprivate(set) var record: Record?
        fileprivate let key: Key
        fileprivate let checkpoint: Checkpoint
        fileprivate var nextOfKey: Job?

        package var place: TopicPartition { key.place }

        fileprivate func precedes(_ other: Job) -> Bool {
            place == other.place && checkpoint.position.offset < other.checkpoint.position.offset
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
            if partitions.withdraw(recordBefore: job.checkpoint, in: job.place) {
                remove(job)
            } else if failed.map(job.precedes) ?? true {
                runningCount += 1
                return job
            }
        }
        return nil
    }

    package func finish(_ job: Job) {
        runningCount -= 1
        remove(job)
    }

    /// From now on only earlier records of that partition start, so that the failed one becomes its first unfinished
    /// record, which the application can skip. The run then ends with `AssignedPartitions.returnUnconfirmed`.
    package func fail(_ job: Job) {
        runningCount -= 1
        if failed.map(job.precedes) ?? true { failed = job }
    }

    private func remove(_ job: Job) {
        invariant(job.record != nil, "a record has finished twice")
        (job.record, unfinishedCount) = (nil, unfinishedCount - 1)
        if let next = job.nextOfKey.take() { ready.append(next) } else { lastOfKey[job.key] = nil }
        let place: TopicPartition = job.place
        var last: Job?
        while let first = unconfirmed[place]?.first, first.record == nil {
            unconfirmed[place]?.removeFirst()
            (last, unconfirmedCount) = (first, unconfirmedCount - 1)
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
