import Client
import Messages
import Vocabulary

/// Two brokers with the topic `t` and a coordinator. Frames move only in `exchangeFrames`.
final class ModelCluster {
    private struct Connection {
        var isOpen: Bool = false
        var requests: [(request: FakeRequest, at: Instant)] = []
        var responses: [(key: Int16, frame: [UInt8])] = []
    }

    let logs: [ModelLog]
    let group: ModelGroup = ModelGroup()
    /// The API whose requests or responses wait.
    var delay: (key: Int16, isResponse: Bool)?
    /// For the next commit or lookup.
    var refusal: ErrorCode?
    private(set) var topicID: TopicID = TopicID(high: 1, low: 1)
    private var connections: [LinkID: Connection] = [:]

    init(partitions: Int) { logs = (0..<partitions).map { _ in ModelLog() } }

    func recreateTopic() {
        topicID = TopicID(high: 1, low: topicID.low + 1)
        for log in logs { log.recreate() }
    }

    func run(_ effects: [LinkEffect], at now: Instant) throws {
        for effect in effects {
            switch effect {
            case .connect(let link, _, _): connections[link] = Connection()
            case .send(let link, let frame): connections[link]?.requests.append((try FakeRequest(frame), now))
            case .close(let link): connections[link] = nil
            case .wake: break
            }
        }
    }

    func disconnect() -> [LinkID] { exchange(&connections, with: [:]).keys.sorted() }

    /// Moves one frame on each connection.
    /// - Parameter deliver: gets no frame when the connection opens.
    /// - Returns: whether anything has moved.
    func exchangeFrames(at now: Instant, deliver: (LinkID, [UInt8]?) throws -> Void) throws -> Bool {
        var hasMoved = false
        for link in connections.keys.sorted() {
            guard let connection = connections[link] else { continue }
            if !connection.isOpen {
                connections[link]?.isOpen = true
                try deliver(link, nil)
            } else if let (key, frame) = connection.responses.first {
                if let delay, delay == (key, true) { continue }
                connections[link]?.responses.removeFirst()
                try deliver(link, frame)
            } else {
                guard let (request, sentAt) = connection.requests.first,
                    delay ?? (-1, false) != (request.key, false),
                    let frame = try respond(to: request, mayWait: sentAt == now)
                else { continue }
                connections[link]?.requests.removeFirst()
                connections[link]?.responses.append((request.key, frame))
            }
            hasMoved = true
        }
        return hasMoved
    }

    private func respond(to request: FakeRequest, mayWait: Bool) throws -> [UInt8]? {
        switch request.key {
        case FetchRequest.apiKey:
            var isEmpty = true
            let frame = try request.reply(FetchRequest.self) { fetch($0, isEmpty: &isEmpty) }
            return isEmpty && mayWait ? nil : frame
        case ListOffsetsRequest.apiKey:
            return try request.reply(ListOffsetsRequest.self) {
                let parts = $0.topics[0].partitions.map { logs[Int($0.partitionIndex)].list($0) }
                return .init(topics: [.init(name: "t", partitions: parts)])
            }
        case MetadataRequest.apiKey: return try request.reply(MetadataRequest.self) { _ in metadata() }
        case OffsetCommitRequest.apiKey: return try request.reply(OffsetCommitRequest.self, commit)
        case OffsetFetchRequest.apiKey: return try request.reply(OffsetFetchRequest.self, lookUp)
        case FindCoordinatorRequest.apiKey:
            return try request.reply(FindCoordinatorRequest.self) { _ in .init(nodeId: 1) }
        case JoinGroupRequest.apiKey: return try request.reply(JoinGroupRequest.self) { _ in group.join() }
        case SyncGroupRequest.apiKey: return try request.reply(SyncGroupRequest.self) { _ in group.sync() }
        case HeartbeatRequest.apiKey:
            return try request.reply(HeartbeatRequest.self) { _ in
                .init(errorCode: group.classicError.rawValue)
            }
        case LeaveGroupRequest.apiKey:
            group.removeMember()
            return try request.reply(LeaveGroupRequest.self) { _ in .init() }
        case ConsumerGroupHeartbeatRequest.apiKey:
            return try request.reply(ConsumerGroupHeartbeatRequest.self) {
                group.heartbeat($0, topicID: topicID)
            }
        default:
            let keys: [Int16] = [1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 18, 68]
            return try request.reply(ApiVersionsRequest.self) { _ in
                .init(apiKeys: keys.map { .init(apiKey: $0, maxVersion: 17) })
            }
        }
    }

    private func metadata() -> MetadataResponse {
        var response = makeMetadata(partitions: 0)
        response.brokers.append(.init(nodeId: 2, host: "h", port: 2))
        response.topics[0].topicId = topicID
        response.topics[0].partitions = logs.enumerated().map {
            .init(partitionIndex: Int32($0), leaderId: $1.leader, leaderEpoch: $1.epoch)
        }
        return response
    }

    private func fetch(_ request: FetchRequest, isEmpty: inout Bool) -> FetchResponse {
        let topic = request.topics[0]
        let parts: [FetchResponse.PartitionData] = topic.partitions.map {
            if topic.topicId == topicID { return logs[Int($0.partition)].fetch($0) }
            return .init(partitionIndex: $0.partition, errorCode: ErrorCode.unknownTopicId.rawValue)
        }
        isEmpty = parts.allSatisfy { $0.errorCode == 0 && $0.records?.isEmpty != false }
        return .init(responses: [.init(topicId: topic.topicId, partitions: parts)])
    }

    private func commit(_ request: OffsetCommitRequest) -> OffsetCommitResponse {
        let topic = request.topics[0]
        var code = request.memberId.isEmpty ? .none : group.check(epoch: request.generationIdOrMemberEpoch)
        if code == .none { code = error(for: topic.topicId) }
        // A commit that times out can still be stored.
        for part in topic.partitions where code == .none || code == .requestTimedOut {
            logs[Int(part.partitionIndex)].committed = ReadPosition(
                offset: part.committedOffset, leaderEpoch: part.committedLeaderEpoch)
        }
        var result = OffsetCommitResponse.OffsetCommitResponseTopic(topicId: topic.topicId)
        result.partitions = topic.partitions.map {
            .init(partitionIndex: $0.partitionIndex, errorCode: code.rawValue)
        }
        return .init(topics: [result])
    }

    private func lookUp(_ request: OffsetFetchRequest) -> OffsetFetchResponse {
        let topic = request.groups[0].topics![0]
        let code = error(for: topic.topicId)
        var result = OffsetFetchResponse.OffsetFetchResponseTopics(topicId: topic.topicId)
        result.partitions = topic.partitionIndexes.map {
            let stored = logs[Int($0)].committed ?? ReadPosition(offset: -1)
            return .init(
                partitionIndex: $0, committedOffset: stored.offset, committedLeaderEpoch: stored.leaderEpoch,
                errorCode: code.rawValue)
        }
        return .init(groups: [.init(groupId: "g", topics: [result])])
    }

    private func error(for id: TopicID) -> ErrorCode {
        id == topicID ? refusal.take() ?? .none : .unknownTopicId
    }
}
