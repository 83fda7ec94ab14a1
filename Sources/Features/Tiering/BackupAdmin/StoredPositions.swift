import Admin
import Client
import Coordinators
import Messages
import Records
import Vocabulary
import Wire

/// The positions that a restore point holds for one topic. Replays `__consumer_offsets` and `__share_group_state`.
struct StoredPositions {
    /// A share group's state in one partition.
    struct Queue {
        fileprivate(set) var header: ShareQueueValue = ShareQueueValue()
        fileprivate var slots: [Int32: SharePageValue] = [:]

        /// The unfinished tasks before `header.nextOffset`. Pages of another generation predate a reset.
        var pages: [SharePageValue] {
            slots.values.filter { $0.generation == header.generation }.sorted { $0.number < $1.number }
        }
    }

    private let topic: RestorePoints.Topic
    private var offsetsByGroup: [ExactText: [Int32: CommittedOffset]] = [:]
    private var queuesByGroup: [ExactText: [Int32: Queue]] = [:]

    init(of topic: RestorePoints.Topic) { self.topic = topic }

    /// Sorted by group. No offset is past the end of its partition.
    var groups: [(id: String, offsets: [Int32: CommittedOffset])] {
        offsetsByGroup.filter { !$1.isEmpty }.sorted { $0.key < $1.key }.map { ($0.text, $1) }
    }

    /// Likewise. A queue that has not yet applied `share.auto.offset.reset` has no position.
    var queues: [(id: String, partitions: [Int32: Queue])] {
        queuesByGroup.mapValues { $0.filter { $1.header.nextOffset >= 0 } }.filter { !$1.isEmpty }.sorted {
            $0.key < $1.key
        }.map { ($0.text, $1) }
    }

    mutating func replay(_ chunk: FetchedChunk) throws {
        var records: [CoordinatorRecord] = []
        try chunk.forEachRecord { record, payload in
            let stored = RecordToSend(record, in: payload)
            records.append(CoordinatorRecord(key: stored.key ?? [], value: stored.value))
            return true
        }
        for record in records {
            if chunk.place.topic == TopicName.consumerOffsets {
                try replayOffset(record)
            } else {
                try replayQueue(record)
            }
        }
    }

    private func end(of partition: Int32) -> Int64? {
        topic.partitions.indices.contains(Int(partition)) ? topic.partitions[Int(partition)].endOffset : nil
    }

    private mutating func replayOffset(_ record: CoordinatorRecord) throws {
        var at: Int = 0
        // Type 0 is the older form of the same key.
        guard [0, OffsetCommitKey.recordType].contains(try readInt16(record.key.span.bytes, &at, "type"))
        else { return }
        let key = try OffsetCommitKey(record.key.span.bytes, &at, version: 0)
        guard key.topic == topic.name, let end = end(of: key.partition) else { return }
        let value: OffsetCommitValue? = try record.decodedValue()
        // An offset with another topic id belongs to an earlier topic of this name.
        offsetsByGroup[key.group.exact, default: [:]][key.partition] = value.flatMap {
            $0.topicId == .zero || $0.topicId == topic.topicId
                ? CommittedOffset(offset: min($0.offset, end), metadata: $0.metadata) : nil
        }
    }

    private mutating func replayQueue(_ record: CoordinatorRecord) throws {
        var at: Int = 0
        switch try readInt16(record.key.span.bytes, &at, "type") {
        case ShareQueueKey.recordType:
            let key = try ShareQueueKey(record.key.span.bytes, &at, version: 0)
            guard key.topicId == topic.topicId, let end = end(of: key.partition) else { return }
            var header: ShareQueueValue = try record.decodedValue() ?? ShareQueueValue()
            header.nextOffset = min(header.nextOffset, end)
            queuesByGroup[key.groupId.exact, default: [:]][key.partition, default: Queue()].header = header
        case SharePageKey.recordType:
            let key = try SharePageKey(record.key.span.bytes, &at, version: 0)
            guard key.topicId == topic.topicId else { return }
            let page: SharePageValue? = try record.decodedValue()
            queuesByGroup[key.groupId.exact, default: [:]][key.partition, default: Queue()].slots[key.slot] =
                page
        default: break
        }
    }
}
