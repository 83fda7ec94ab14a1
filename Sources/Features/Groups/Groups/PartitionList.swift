import Messages
import Vocabulary

/// The partitions of one topic, as messages and records list them.
protocol PartitionList {
    init()
    var topicId: TopicID { get set }
    var partitions: [Int32] { get set }
}

extension PartitionList {
    init(_ entry: (topic: TopicID, partitions: [Int32])) {
        self.init()
        (topicId, partitions) = entry
    }
}

extension ConsumerGroupHeartbeatResponse.TopicPartitions: PartitionList {}
extension ConsumerGroupTargetAssignmentMemberValue.TopicPartition: PartitionList {}
extension ShareGroupHeartbeatResponse.TopicPartitions: PartitionList {}
extension ShareGroupCurrentMemberAssignmentValue.TopicPartitions: PartitionList {}
