import Messages
import Records
import Vocabulary

/// The only member of a consumer group (KIP-848). Each commit of newly fetched records is a success.
final class StickyConsumer: ClientDriver {
    private static let memberID = "member"

    private let topic: String
    private let partition: Int32
    private let group: String
    private let meter: ProgressMeter
    private let router: StickyRouter
    private let scratch = CodecScratch()
    private var epoch: Int32 = 0
    private var heartbeatAt = Instant(nanoseconds: 0)
    private var position: Int64 = 0
    private var committed: Int64 = 0

    private var coordinator: StickyRouter.Target { .coordinator(.group, key: group) }

    init(_ topic: RetainedTopic, partition: Int32, group: String, meter: ProgressMeter) {
        (self.topic, self.partition, self.group, self.meter) = (topic.name, partition, group, meter)
        router = StickyRouter(topic: topic.name, meter: meter)
    }

    var pauseMs: Int { router.pauseMs(usually: 200) }

    func act(as client: KafkaClient) {
        if epoch == 0 || client.world.now >= heartbeatAt { return heartbeat(client) }
        if position > committed { commit(client) } else { fetch(client) }
    }

    private func heartbeat(_ client: KafkaClient) {
        var request = ConsumerGroupHeartbeatRequest(
            groupId: group, memberId: Self.memberID, memberEpoch: epoch)
        if epoch == 0 {
            (request.rebalanceTimeoutMs, request.subscribedTopicNames) = (300_000, [topic])
            request.topicPartitions = []
        }
        router.send(request, version: 1, to: coordinator, client, errorCode: \.errorCode) {
            [self, world = client.world] response, error in
            guard error == .none else { return rejoinIfFenced(error) }
            (epoch, heartbeatAt) = (response.memberEpoch, world.now.adding(milliseconds: 3000))
        }
    }

    private func rejoinIfFenced(_ error: ErrorCode) {
        if [.unknownMemberId, .fencedMemberEpoch, .staleMemberEpoch, .groupIdNotFound].contains(error) {
            epoch = 0
        }
    }

    private func fetch(_ client: KafkaClient) {
        var request = FetchRequest(maxWaitMs: 500, minBytes: 1)
        request.add(
            TopicPartition(topic: topic, partition: partition), from: position, maxBytes: 1 << 20,
            leaderEpoch: LeaderEpoch(router.leaderEpoch(of: partition)))
        router.send(
            request, version: 12, to: .leader(partition: partition), client,
            errorCode: \.responses.first?.partitions.first?.errorCode
        ) { [self, world = client.world] response, _ in
            world.check(group) { () throws(Violation) in
                let bytes = response.responses.first?.partitions.first?.records ?? []
                if let last = try StrictBatch.decodeAll(bytes, scratch: scratch).last {
                    position = last.header.nextOffset
                }
            }
        }
    }

    private func commit(_ client: KafkaClient) {
        var request = OffsetCommitRequest(group: group, topic: topic, partition: partition, offset: position)
        (request.memberId, request.generationIdOrMemberEpoch) = (Self.memberID, epoch)
        router.send(
            request, version: 9, to: coordinator, client,
            errorCode: \.topics.first?.partitions.first?.errorCode
        ) { [self] _, error in
            guard error == .none else { return rejoinIfFenced(error) }
            committed = position
            meter.succeeded()
        }
    }
}

extension OffsetCommitRequest {
    init(group: String, topic: String, partition: Int32, offset: Int64) {
        self.init()
        let partitionData = OffsetCommitRequestPartition(partitionIndex: partition, committedOffset: offset)
        let topicData = OffsetCommitRequestTopic(name: topic, partitions: [partitionData])
        (groupId, topics) = (group, [topicData])
    }
}
