package import Client
package import Messages
package import Vocabulary

/// The requests that copy records.
package enum MirrorRequests {
    package static let latest: Int64 = -1
    package static let earliest: Int64 = -2
    private static let partitionBytesMax: Int32 = 4 << 20

    package static func listOffsets(_ places: [TopicPartition], at timestamp: Int64) -> MessageCall<
        ListOffsetsRequest
    > {
        MessageCall(ListOffsetsRequest(places, at: timestamp), versionMin: 1, versionMax: 7)
    }

    /// Reads committed records only, so every transaction in the response is decided. Topic ids keep it from reading
    /// a topic that was re-created under the same name.
    static func fetch(
        _ copies: [PartitionCopy], fromSource view: ClusterView?, waitMs: Int32, bytesMax: Int32
    )
        -> MessageCall<FetchRequest>
    {
        var request = FetchRequest()
        (request.replicaId, request.isolationLevel, request.sessionEpoch) = (-1, 1, -1)
        (request.maxWaitMs, request.minBytes, request.maxBytes) = (waitMs, 1, bytesMax)
        for copy in copies {
            // Brokers too old for topic ids may report a stale epoch during a reassignment (KAFKA-9212).
            let epoch = copy.topic.sourceID == .zero ? nil : view?[copy.place]?.leaderEpoch
            request.add(
                copy.place, of: view == nil ? copy.topic.targetID : copy.topic.sourceID,
                from: copy.fetchOffset, bytesMax: partitionBytesMax,
                leaderEpoch: epoch ?? .unknown, lastFetchedEpoch: copy.lastSourceEpoch)
        }
        return request.call(versionMax: request.topics.contains { $0.topicId == .zero } ? 12 : 13)
    }

    package static func produce(
        _ runs: [(topic: String, id: TopicID, partition: Int32, bytes: [UInt8])], timeoutMs: Int64
    )
        -> ProduceCall
    {
        var topics: [ProduceCall.Topic] = []
        for run in runs {
            if topics.last?.id != run.id {
                topics.append(ProduceCall.Topic(name: run.topic, id: run.id, parts: []))
            }
            topics[topics.count - 1].parts.append(ProduceCall.Part(index: run.partition, records: run.bytes))
        }
        // The broker's error says more than a timeout of the connection.
        return ProduceCall(acks: -1, timeoutMs: Int32(clamping: timeoutMs * 3 / 4), topics: topics)
    }
}

extension FetchedChunk {
    package init(_ data: FetchResponse.PartitionData, of place: TopicPartition, from offset: Int64) {
        self.init(
            place: place, bytes: data.records ?? [], from: Offset(offset), before: nil,
            highWatermark: Offset(data.highWatermark),
            aborted: Canary.mirrorsAbortedRecords.isChosen ? [] : data.aborted)
    }
}
