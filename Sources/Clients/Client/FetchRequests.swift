package import Messages
package import Vocabulary

/// How every client builds a Fetch request, and takes the records out of its response.
extension FetchRequest {
    /// Call it with the partitions of each topic together.
    package mutating func add(
        _ place: TopicPartition, of topicID: TopicID = .zero, from offset: Int64, bytesMax: Int32,
        leaderEpoch: LeaderEpoch = .unknown,
        lastFetchedEpoch: Int32 = -1
    ) {
        if topics.last?.topic != place.topic {
            topics.append(FetchTopic(topic: place.topic, topicId: topicID))
        }
        let partition = FetchPartition(
            partition: place.partition, currentLeaderEpoch: leaderEpoch.value, fetchOffset: offset,
            lastFetchedEpoch: lastFetchedEpoch, partitionMaxBytes: bytesMax)
        topics[topics.count - 1].partitions.append(partition)
    }

    /// Adds what has changed since the session's last request.
    package mutating func add(
        _ wanted: [TopicPartition: FetchSession.Wish], in session: inout FetchSession,
        lastFetchedEpoch: (TopicPartition) -> Int32 = { _ in -1 }
    ) {
        let (changed, forgotten) = session.plan(wanted)
        (sessionId, sessionEpoch) = (session.id, session.epoch)
        for place in changed {
            let part = wanted[place]!
            add(
                place, of: part.topicID, from: part.offset.value, bytesMax: part.maxBytes,
                leaderEpoch: part.leaderEpoch, lastFetchedEpoch: lastFetchedEpoch(place))
        }
        forgottenTopicsData = forgotten.map { place, topicID in
            ForgottenTopic(topic: place.topic, topicId: topicID, partitions: [place.partition])
        }
    }

    package func call(versionMax: Int16) -> MessageCall<FetchRequest> {
        MessageCall(self, versionMin: 4, versionMax: versionMax) { request, version in
            for topic in request.topics.indices where version < 12 {
                for index in request.topics[topic].partitions.indices {
                    request.topics[topic].partitions[index].lastFetchedEpoch = -1
                }
            }
        }
    }
}

extension FetchResponse.PartitionData {
    package var aborted: [FetchedPartition.Aborted] {
        (abortedTransactions ?? []).map {
            FetchedPartition.Aborted(producerID: $0.producerId, firstOffset: Offset($0.firstOffset))
        }
    }
}
