import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Requests
import Synchronization
import Vocabulary

/// One loop's `QueuedAppend`s, in order for each partition. A partition has one write in flight, and what arrives
/// meanwhile shares the next.
final class AppendQueues {
    private final class Entry {
        let append: QueuedAppend
        let deadline: Instant?
        lazy var batches: [OwnedBatch] = append.batches()
        var isDone: Bool = false

        init(_ append: QueuedAppend, deadline: Instant?) { (self.append, self.deadline) = (append, deadline) }
    }

    private final class Queue {
        let partition: Partition
        var writing: [Entry] = []
        var waiting: [Entry] = []
        /// All of `writing` have been given up. Their retries may succeed on another loop, and must stay last.
        let isCancelled: Atomic<Bool> = Atomic(false)

        init(_ partition: Partition) { self.partition = partition }

        func beginWrite() {
            let first = waiting[0].append
            let count = max(1, waiting.prefix { !$0.append.isAlone && $0.append.epoch == first.epoch }.count)
            writing = Array(waiting[..<count])
            waiting.removeFirst(count)
            isCancelled.store(false, ordering: .relaxed)
        }
    }

    private static let checkMs: Int64 = 100

    private unowned let loop: LoopEnvironment
    private unowned let writer: PartitionWriter
    private var queues: [ObjectKey: Queue] = [:]
    private var isWatching: Bool = false

    init(loop: LoopEnvironment, writer: PartitionWriter) { (self.loop, self.writer) = (loop, writer) }

    func contains(_ partition: Partition) -> Bool {
        !queues.isEmpty && queues[ObjectKey(partition)] != nil
    }

    func add(_ append: QueuedAppend, to partition: Partition) {
        let entry = Entry(append, deadline: append.timeoutMs.map { loop.now.adding(milliseconds: Int64($0)) })
        writer.queue(of: partition.disk).hold(append.byteCount)
        if let queue = queues[ObjectKey(partition)] { return queue.waiting.append(entry) }
        let queue = Queue(partition)
        (queues[ObjectKey(partition)], queue.waiting) = (queue, [entry])
        advance(queue)
    }

    private func advance(_ queue: Queue) {
        let (partition, id, now) = (queue.partition, loop.id, loop.turn.now.timestamp)
        while !queue.waiting.isEmpty {
            queue.beginWrite()
            let (epoch, batches) = (queue.writing[0].append.epoch, queue.writing.flatMap(\.batches))
            var items = batches.map(\.item)
            let awaits = items.contains { !$0.skipsCommit }
            if items.isEmpty {
                for entry in queue.writing { finish(entry, Partition.Appended(), on: partition) }
            } else if let appended = partition.appendOnLoop(
                &items, in: epoch, awaits: awaits, loop: id, now: now)
            {
                finishWrite(of: queue, batches, items, appended, isLate: false)
            } else {
                if !isWatching { watch() }
                return writer.queue(of: partition.disk).add(for: partition) {
                    partition.append(&items, in: epoch, awaits: awaits, loop: id, now: now) {
                        queue.isCancelled.load(ordering: .relaxed)
                    }
                } completion: { [unowned self] in
                    finishWrite(of: queue, batches, items, $0, isLate: true)
                    advance(queue)
                }
            }
        }
        queues[ObjectKey(partition)] = nil
    }

    private func finishWrite(
        of queue: Queue, _ batches: [OwnedBatch], _ items: [AppendItem], _ appended: Partition.Appended,
        isLate: Bool
    ) {
        for (batch, item) in zip(batches, items) { batch.item = item }
        writer.complete(
            appended, on: queue.partition, byteCount: items.reduce(0) { $0 + $1.bytes.count }, isLate: isLate)
        for entry in queue.writing { finish(entry, appended, on: queue.partition) }
    }

    private func finish(_ entry: Entry, _ appended: Partition.Appended, on partition: Partition) {
        if exchange(&entry.isDone, with: true) { return }
        writer.queue(of: partition.disk).hold(-entry.append.byteCount)
        _ = entry.batches
        entry.append.completion(appended)
    }

    /// A write can hang for ever, and a request without a response holds up its whole connection.
    private func watch() {
        isWatching = true
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.checkMs)) { [unowned self] in
            for queue in queues.values.sorted(by: { $0.partition.key < $1.partition.key }) {
                giveUpDue(in: queue)
            }
            if queues.isEmpty { isWatching = false } else { watch() }
        }
    }

    private func giveUpDue(in queue: Queue) {
        let partition = queue.partition
        // A log that has moved to another directory has no write in progress, so the outcome is on its way.
        let refusal =
            partition.isLed || partition.isClosedForMove ? nil : partition.refusalToWrite(inSyncMin: 0)
        var hasGivenUp: Bool = false
        for (index, entry) in (queue.writing + queue.waiting).enumerated() where !entry.isDone {
            guard refusal != nil || entry.deadline.map({ $0 <= loop.now }) == true else {
                if hasGivenUp, index >= queue.writing.count { entry.append.predecessorFailed?() }
                continue
            }
            hasGivenUp = true
            let failure =
                refusal
                ?? Partition.Failure(
                    code: .requestTimedOut,
                    message: "the disk of \(partition.id) has not completed a write in time")
            finish(entry, Partition.Appended(failure: failure), on: partition)
        }
        queue.waiting.removeAll(where: \.isDone)
        if queue.writing.allSatisfy(\.isDone) { queue.isCancelled.store(true, ordering: .relaxed) }
    }
}
