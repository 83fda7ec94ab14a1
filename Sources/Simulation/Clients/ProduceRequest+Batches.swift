import Messages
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
