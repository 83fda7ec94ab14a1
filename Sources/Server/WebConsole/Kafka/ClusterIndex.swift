import Client
import HashTreeCollections
import Messages
import Metadata
import Synchronization
import Vocabulary

/// What takes a pass over all topics, computed once per change of the metadata.
final class ClusterIndex: Sendable {
    struct Summary {
        var replicas: [BrokerID: Int] = [:]
        var leaders: [BrokerID: Int] = [:]
        /// The internal topics, and those with a partition that lacks a leader or an in-sync replica.
        var notableTopics: [String: ClusterView.Topic] = [:]
    }

    private let names: Mutex<(offset: Offset, all: [String], ordinary: [String])?> = Mutex(nil)
    private let summary: Mutex<(offset: Offset, summary: Summary)?> = Mutex(nil)

    func sortedTopicNames(in image: ClusterImage, includingInternal: Bool) -> [String] {
        names.withLock { cached in
            if cached?.offset != image.lastOffset {
                let all = image.topicIDs.keys.sorted().map(\.text)
                cached = (image.lastOffset, all, all.filter { !TopicName.isInternal($0) })
            }
            return includingInternal ? cached!.all : cached!.ordinary
        }
    }

    func summary(of image: ClusterImage) -> Summary {
        summary.withLock { cached in
            if cached?.offset != image.lastOffset { cached = (image.lastOffset, Self.summarize(image)) }
            return cached!.summary
        }
    }

    /// - Parameter nodes: their topics are notable too.
    static func summarize(_ image: ClusterImage, including nodes: Set<BrokerID> = []) -> Summary {
        var (summary, metadata) = (Summary(), MetadataResponse())
        for topic in image.topics.values {
            let partitions = image.partitions.states(of: topic.id)
            for state in partitions {
                for replica in state.replicas { summary.replicas[replica, default: 0] += 1 }
                summary.leaders[state.leader, default: 0] += 1
            }
            guard
                topic.isInternal
                    || !nodes.isEmpty && partitions.contains(where: { !nodes.isDisjoint(with: $0.isr) })
                    || partitions.contains(where: { $0.leader == .none || $0.isr.count < $0.replicas.count })
            else { continue }
            var entry = MetadataResponse.MetadataResponseTopic(name: topic.name, isInternal: topic.isInternal)
            entry.partitions = partitions.enumerated().map { index, state in
                var partition = MetadataResponse.MetadataResponsePartition(
                    partitionIndex: Int32(index), leaderId: state.leader.value)
                // A replica that a reassignment is still copying is not missing.
                partition.replicaNodes = state.replicas.filter {
                    state.isr.contains($0) || !state.adding.contains($0)
                }.map(\.value)
                partition.isrNodes = state.isr.map(\.value)
                return partition
            }
            metadata.topics.append(entry)
        }
        var view = ClusterView()
        view.apply(metadata)
        for (name, topic) in view.topics { summary.notableTopics[name.text] = topic }
        return summary
    }
}
