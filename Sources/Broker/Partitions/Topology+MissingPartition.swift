import HashTreeCollections
import Metadata
package import Vocabulary

/// The error for a partition that is not hosted here. The cluster image decides whether it exists, because a
/// topic or a new partition is published only after all local logs of the topic are created.
extension Topology {
    package func error(forMissing index: Int32, ofTopicNamed name: String) -> ErrorCode {
        topicID(named: name).map { error(forMissing: index, ofTopicID: $0) } ?? .unknownTopicOrPartition
    }

    package func topicID(named name: String) -> TopicID? {
        name.utf8.count > TopicName.lengthMax ? nil : image.topicIDs[name] ?? topic(named: name)?.id
    }

    package func error(forMissing index: Int32, ofTopicID id: TopicID) -> ErrorCode {
        guard let state = image.topic(id) else {
            return topic(id: id)?.error(without: index) ?? .unknownTopicId
        }
        return (0..<state.partitionCount).contains(index) ? .notLeaderOrFollower : .unknownTopicOrPartition
    }
}
