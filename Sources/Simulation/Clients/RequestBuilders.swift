import Messages
import Metadata
import Vocabulary

extension ProduceRequest {
    /// An acks=all request to one topic. From version 13 on, only the id names it.
    init(
        topic name: String, id: TopicID = .zero, batches: [(partition: Int32, bytes: [UInt8])],
        transactionalID: String? = nil, timeoutMs: Int32
    ) {
        self.init()
        var topic = TopicProduceData()
        (topic.name, topic.topicId) = (name, id)
        topic.partitionData = batches.map { batch in
            var data = PartitionProduceData()
            (data.index, data.records) = (batch.partition, batch.bytes)
            return data
        }
        (acks, self.timeoutMs, transactionalId, topicData) = (-1, timeoutMs, transactionalID, [topic])
    }
}

extension FetchRequest {
    /// For one partition. It returns as soon as there is a record.
    init(_ id: TopicIDPartition, from offset: Int64, maxBytes: Int32, maxWaitMs: Int32) {
        self.init()
        var (topic, partition) = (FetchTopic(), FetchPartition())
        (partition.partition, partition.fetchOffset) = (id.partition, offset)
        partition.partitionMaxBytes = maxBytes
        (topic.topicId, topic.partitions) = (id.topic, [partition])
        (topics, minBytes, self.maxWaitMs) = ([topic], 1, maxWaitMs)
    }
}

extension OffsetFetchRequest {
    /// - Parameter topic: nil for all of the group's offsets.
    init(group id: String, topic: String? = nil, partitions: [Int32] = []) {
        self.init()
        var (group, wanted) = (OffsetFetchRequestGroup(), OffsetFetchRequestTopics())
        (wanted.name, wanted.partitionIndexes) = (topic ?? "", partitions)
        (group.groupId, group.topics) = (id, topic == nil ? nil : [wanted])
        groups = [group]
    }
}
