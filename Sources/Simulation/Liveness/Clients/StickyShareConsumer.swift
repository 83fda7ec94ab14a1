import Messages
import Records
import Vocabulary

/// The only member of a share group. Accepts the tasks of one partition; each confirmed accept is a success.
final class StickyShareConsumer: ClientDriver {
    private static let memberID = "member"

    private let topic: String
    private let topicID: TopicID
    private let partition: Int32
    private let group: String
    private let meter: ProgressMeter
    private let router: StickyRouter
    private let scratch = CodecScratch()
    private var memberEpoch: Int32 = 0
    private var heartbeatAt = Instant(nanoseconds: 0)
    private var sessionEpoch: Int32 = 0
    private var acquired: [ClosedRange<Int64>] = []
    private var accepted: Set<Int64> = []

    init(_ topic: RetainedTopic, partition: Int32, group: String, meter: ProgressMeter) {
        (self.topic, topicID, self.partition) = (topic.name, topic.id!, partition)
        (self.group, self.meter) = (group, meter)
        router = StickyRouter(topic: topic.name, meter: meter)
    }

    var pauseMs: Int { router.pauseMs(usually: 300) }

    func act(as client: KafkaClient) {
        if client.world.now >= heartbeatAt { heartbeat(client) } else { fetch(client) }
    }

    private func heartbeat(_ client: KafkaClient) {
        let request = ShareGroupHeartbeatRequest(
            groupId: group, memberId: Self.memberID, memberEpoch: memberEpoch,
            subscribedTopicNames: memberEpoch == 0 ? [topic] : nil)
        router.send(request, version: 1, to: .coordinator(.group, key: group), client, errorCode: \.errorCode)
        {
            [self, world = client.world] response, error in
            if error == .unknownMemberId || error == .fencedMemberEpoch { memberEpoch = 0 }
            guard error == .none else { return }
            (memberEpoch, heartbeatAt) = (response.memberEpoch, world.now.adding(milliseconds: 3000))
        }
    }

    private func fetch(_ client: KafkaClient) {
        let (request, accepting) = (fetchRequest, acquired)
        // Anything but a successful response starts a new session.
        (sessionEpoch, acquired) = (0, [])
        router.send(
            request, version: 1, to: .leader(partition: partition), client, errorCode: Self.firstError
        ) {
            [self, world = client.world] response, error in
            guard error == .none else { return }
            sessionEpoch = request.shareSessionEpoch + 1
            guard let data = response.responses.first?.partitions.first else { return }
            if !accepting.isEmpty { meter.succeeded() }
            accepted.formUnion(accepting.joined())
            acquired = data.acquiredRecords.map { $0.firstOffset...$0.lastOffset }
            world.check("\(group) on \(topic)-\(partition)") { () throws(Violation) in
                try checkDelivery(of: data.records ?? [], atMs: world.wallClockMs)
            }
        }
    }

    private var fetchRequest: ShareFetchRequest {
        var wanted = ShareFetchRequest.FetchPartition(partitionIndex: partition)
        wanted.acknowledgementBatches = acquired.map {
            .init(firstOffset: $0.lowerBound, lastOffset: $0.upperBound, acknowledgeTypes: [1])
        }
        let fetchTopic = ShareFetchRequest.FetchTopic(topicId: topicID, partitions: [wanted])
        return ShareFetchRequest(
            groupId: group, memberId: Self.memberID, shareSessionEpoch: sessionEpoch, maxWaitMs: 500,
            minBytes: 1, maxBytes: 1 << 20, maxRecords: 500, topics: [fetchTopic])
    }

    private static func firstError(in response: ShareFetchResponse) -> Int16? {
        let data = response.responses.first?.partitions.first
        return [response.errorCode, data?.errorCode ?? 0, data?.acknowledgeErrorCode ?? 0].first { $0 != 0 }
    }

    private func checkDelivery(of bytes: [UInt8], atMs now: Int64) throws(Violation) {
        for task in try StrictBatch.decodeAll(bytes, scratch: scratch).flatMap(\.records) {
            guard acquired.contains(where: { $0.contains(task.offset) }) else { continue }
            if accepted.contains(task.offset) {
                throw Violation("an accepted task is not delivered again", "offset \(task.offset)")
            }
            if let due = task.record.schedule.flatMap({ Int64($0) }), due > now {
                throw Violation(
                    "no task is delivered early", "offset \(task.offset) is due in \(due - now) ms")
            }
        }
    }
}
