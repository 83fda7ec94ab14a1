import BrokerRuntime
import CommitLog
import Messages
import Metadata
import Partitions
import RemoteLog
import Requests
import Vocabulary

/// OffsetForLeaderEpoch (23): where a leader epoch ends, so that a consumer can detect truncation. Source:
/// KIP-101, KIP-279, KIP-320.
struct OffsetForLeaderEpochHandler: APIHandler {
    typealias Request = OffsetForLeaderEpochRequest

    private static let remoteWaitMs: Int64 = 5000

    let loop: LoopEnvironment

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, topics: \.topics, \.partitions, results: \.topics, \.partitions, .toLeader(waitMs: 0))
        {
            router.denial(of: Access(.describe, topic: $0.topic), unless: .clusterAction)
        } destination: {
            router.leader(ofTopic: $0.topic, partition: $1.partition)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request) { _, _ throws(ErrorCode) in throw error }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let topology = loop.topology
        let response = Self.response(to: request) { name, wanted throws(ErrorCode) in
            guard let partition = topology.topic(named: name)?.partition(wanted.partition) else {
                throw topology.error(forMissing: wanted.partition, ofTopicNamed: name)
            }
            do throws(Partition.Failure) {
                let found = try partition.endOffset(
                    of: LeaderEpoch(wanted.leaderEpoch), currentEpoch: LeaderEpoch(wanted.currentLeaderEpoch))
                return (found?.epoch.value ?? -1, found?.offset.value ?? -1)
            } catch { throw error.code }
        }
        refine(response, in: topology, reply)
    }

    /// For an epoch before the local log, that log gives only an upper limit. It stands if the bucket is unavailable.
    private func refine(
        _ response: OffsetForLeaderEpochResponse, in topology: Topology,
        _ reply: Reply<OffsetForLeaderEpochResponse>
    ) {
        var positions: [(topic: Int, partition: Int)] = []
        var lookUps: [(key: TopicIDPartition, manifest: RemoteLogState.Manifest, epoch: LeaderEpoch)] = []
        for (topicIndex, topic) in response.topics.enumerated() {
            for (index, result) in topic.partitions.enumerated() where result.endOffset >= 0 {
                guard let partition = topology.topic(named: topic.topic)?.partition(result.partition),
                    let manifest = partition.tier.log?.manifest,
                    !manifest.isBackup, result.leaderEpoch < manifest.lastEpoch.value,
                    result.endOffset <= partition.reader?.startOffset.value ?? -1
                else { continue }
                positions.append((topicIndex, index))
                lookUps.append((partition.key, manifest, LeaderEpoch(result.leaderEpoch)))
            }
        }
        if lookUps.isEmpty { return reply.send(response) }
        RemoteLookUps(count: lookUps.count, on: loop) { [lookUps] index, objects throws(RemoteError) in
            try RemoteIndex(lookUps[index].key, lookUps[index].manifest, objects).endOffset(
                of: lookUps[index].epoch)
        }.run(timeoutMs: Self.remoteWaitMs) { outcomes in
            var response = response
            for case (let (topic, index), .success(let found?)?) in zip(positions, outcomes) {
                response.topics[topic].partitions[index].leaderEpoch = found.epoch.value
                response.topics[topic].partitions[index].endOffset = found.offset.value
            }
            reply.send(response)
        }
    }

    private static func response(
        to request: OffsetForLeaderEpochRequest,
        find: (String, OffsetForLeaderEpochRequest.OffsetForLeaderPartition) throws(ErrorCode) -> (
            epoch: Int32, endOffset: Int64
        )
    ) -> OffsetForLeaderEpochResponse {
        var response = OffsetForLeaderEpochResponse()
        response.topics = request.topics.map { asked in
            var topic = OffsetForLeaderEpochResponse.OffsetForLeaderTopicResult(topic: asked.topic)
            topic.partitions = asked.partitions.map { wanted in
                var result = OffsetForLeaderEpochResponse.EpochEndOffset(partition: wanted.partition)
                do throws(ErrorCode) {
                    (result.leaderEpoch, result.endOffset) = try find(asked.topic, wanted)
                } catch {
                    result.errorCode = error.rawValue
                }
                return result
            }
            return topic
        }
        return response
    }
}
