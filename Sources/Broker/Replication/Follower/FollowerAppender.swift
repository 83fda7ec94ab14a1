import BrokerRuntime
import CommitLog
import Partitions
import Records
import Requests
import Vocabulary

/// Appends the records that one loop has fetched: itself if it may, and otherwise through the disk's queue.
/// More records arrive meanwhile, so it tracks where the log will end.
final class FollowerAppender {
    private struct Backlog {
        var end: Offset
        var highWatermark: Offset
        var byteCount: Int = 0
        var drained: ((_ hasFailed: Bool) -> Void)?
    }

    private static let partitionBytesMax: Int = 4 << 20

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private var backlogs: [ObjectKey: Backlog] = [:]

    init(loop: LoopEnvironment, writer: PartitionWriter) { (self.loop, self.writer) = (loop, writer) }

    /// Where the log will end. Nil if no records are queued.
    func queuedEnd(of partition: Partition) -> Offset? {
        backlogs.isEmpty ? nil : backlogs[ObjectKey(partition)]?.end
    }

    func lacksRoom(for partition: Partition) -> Bool {
        let (disk, minFreeBytes) = (partition.disk, loop.broker.config.diskMinFreeBytes)
        guard disk.standing == .full || disk.available < minFreeBytes else { return false }
        return
            !(TopicName.isInternal(partition.id.topic)
            && disk.hasRoomForCoordinators(minFreeBytes: minFreeBytes))
    }

    func isQueueFull(for partition: Partition) -> Bool { writer.queue(of: partition.disk).isFull }

    /// Replaces what happens when the partition's queued records have been written.
    func whenDrained(_ partition: Partition, _ action: ((_ hasFailed: Bool) -> Void)?) {
        backlogs[ObjectKey(partition)]?.drained = action
    }

    func follow(highWatermark: Offset, in partition: Partition, epoch: LeaderEpoch) {
        if !backlogs.isEmpty { backlogs[ObjectKey(partition)]?.highWatermark = highWatermark }
        writer.wake(partition.follow(highWatermark: highWatermark, epoch: epoch), for: partition)
    }

    /// - Returns: nil if the records need `enqueue`.
    func appendOnLoop(
        _ records: UnsafeRawBufferPointer, times: AppendTimes? = nil, to partition: Partition,
        epoch: LeaderEpoch, highWatermark: Offset,
        isCatchingUp: Bool
    ) -> Partition.Appended? {
        guard queuedEnd(of: partition) == nil,
            let appended = partition.appendOnLoop(
                fetched: records, times: times, epoch: epoch, highWatermark: highWatermark,
                catchesUp: isCatchingUp,
                loop: loop.id,
                now: loop.turn.now.timestamp)
        else { return nil }
        writer.complete(appended, on: partition, byteCount: records.count, isLate: false)
        return appended
    }

    /// - Returns: whether the next records may follow before these are written.
    func enqueue(
        _ records: UnsafeRawBufferPointer, times: AppendTimes? = nil, to partition: Partition,
        epoch: LeaderEpoch, highWatermark: Offset,
        isCatchingUp: Bool,
        completion: @escaping (Partition.Appended) -> Void
    ) -> Bool {
        let (key, queue, bytes) = (
            ObjectKey(partition), writer.queue(of: partition.disk), Array(records)
        )
        var backlog = backlogs[key] ?? Backlog(end: partition.logEnd, highWatermark: highWatermark)
        let start = backlog.end
        var position = 0
        while position < records.count, let header = try? BatchHeader(records.bytes, at: position) {
            (backlog.end, position) = (Offset(header.nextOffset), position + header.sizeInBytes)
        }
        backlog.byteCount += bytes.count
        backlogs[key] = backlog
        queue.hold(bytes.count)
        queue.add(for: partition) { [id = loop.id, now = loop.turn.now.timestamp] in
            bytes.withUnsafeBytes {
                partition.append(
                    fetched: $0, times: times, at: start, epoch: epoch, highWatermark: highWatermark,
                    catchesUp: isCatchingUp, loop: id, now: now)
            }
        } completion: { [unowned self] appended in
            queue.hold(-bytes.count)
            writer.complete(appended, on: partition, byteCount: bytes.count, isLate: true)
            backlogs[key]?.byteCount -= bytes.count
            let ended = backlogs[key]?.byteCount == 0 ? backlogs.removeValue(forKey: key) : nil
            if let ended, ended.highWatermark > highWatermark {
                follow(highWatermark: ended.highWatermark, in: partition, epoch: epoch)
            }
            completion(appended)
            ended?.drained?(appended.failure != nil)
        }
        // Jobs on a closed log are not ordered.
        return position == records.count && backlog.byteCount < Self.partitionBytesMax
            && partition.reader?.isClosed != true
    }
}
