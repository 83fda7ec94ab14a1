import Client
import Glibc
import Messages
import Vocabulary
import Wire

/// What went wrong with a group, and what can be done about it where that is not plain.
func groupProblem(_ name: String, _ code: ErrorCode, _ message: String?) -> String {
    switch code {
    case .groupIdNotFound: "group \(name) does not exist; run 'needletail group list' to list the groups"
    case .nonEmptyGroup: "group \(name) has active members; stop them first, or wait for the sessions of crashed members to expire"
    default: "group \(name): \(brokerProblem(code, message))"
    }
}

/// Questions about groups, each to the broker that keeps the group.
final class GroupSession: CoordinatorSession {
    struct Listed {
        let id: String
        let type: String
        let state: String
        let protocolType: String
        let coordinator: BrokerID
    }

    init(_ connection: ConnectionOptions, clientID: String = "needletail-admin") throws { try super.init(connection, of: .groups, clientID: clientID) }

    func list() throws -> [Listed] {
        var found: [Listed] = []
        for (broker, response) in try askEach(ListGroupsRequest(), error: { .of($0.errorCode) }) {
            found += response.groups.map {
                Listed(id: $0.groupId, type: $0.groupType.isEmpty ? "classic" : $0.groupType.lowercased(), state: $0.groupState, protocolType: $0.protocolType, coordinator: broker)
            }
        }
        return found.sorted { $0.id.exact < $1.id.exact }
    }

    /// Nil unless the name is a share group's, which has no committed offsets.
    func shareGroupProblem(_ name: String, instead subcommand: String) throws -> String? {
        var request = ShareGroupDescribeRequest()
        request.groupIds = [name]
        // Older brokers lack the API.
        let response = session.callIfReachable(request, to: .broker(try coordinator(of: name)), versionMax: 1)
        guard response?.groups.first?.errorCode == 0 else { return nil }
        return "group \(name) is a share group; use 'needletail queue \(subcommand) \(Escape.shellWord(name))'"
    }

    func refuseShareGroup(_ name: String, instead subcommand: String) throws {
        if let problem = try shareGroupProblem(name, instead: subcommand) { throw Failure.failed(problem) }
    }

    func delete(_ group: String) throws -> ErrorCode {
        var request = DeleteGroupsRequest()
        request.groupsNames = [group]
        return .of(try ask(request, about: group) { .of($0.results.first?.errorCode ?? 0) }.results.first?.errorCode ?? 0)
    }

    /// What the group has committed.
    func committed(_ group: String) throws -> [TopicPartition: Int64] {
        var one = OffsetFetchRequest.OffsetFetchRequestGroup()
        (one.groupId, one.topics) = (group, nil)
        var request = OffsetFetchRequest()
        request.groups = [one]
        let response = try ask(request, about: group, versionMax: 9) { .of($0.groups.first?.errorCode ?? $0.errorCode) }
        let error = ErrorCode.of(response.groups.first?.errorCode ?? response.errorCode)
        if error != .none { throw Failure.failed(groupProblem(group, error, nil)) }
        var found: [TopicPartition: Int64] = [:]
        for topic in response.groups.first?.topics ?? [] {
            for part in topic.partitions where part.committedOffset >= 0 {
                found[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = part.committedOffset
            }
        }
        return found
    }

    /// - Parameter topicID: of the only topic, so that the offsets cannot apply to a re-created one. The results may then lack its name.
    func commit(_ offsets: [TopicPartition: Int64], for group: String, member: (id: String, epoch: Int32)? = nil, topicID: TopicID = .zero) throws -> [(TopicPartition, ErrorCode)] {
        var request = OffsetCommitRequest()
        request.groupId = group
        if let member { (request.memberId, request.generationIdOrMemberEpoch) = member }
        request.topics = Dictionary(grouping: offsets.keys, by: \.topic).sorted { $0.key < $1.key }.map { name, places in
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
            (topic.name, topic.topicId) = (name, topicID)
            topic.partitions = places.sorted().map { place in
                var part = OffsetCommitRequest.OffsetCommitRequestPartition()
                (part.partitionIndex, part.committedOffset) = (place.partition, offsets[place]!)
                return part
            }
            return topic
        }
        let response = try ask(request, about: group, versionMax: topicID == .zero ? 9 : 10) { .of($0.topics.first?.partitions.first?.errorCode ?? 0) }
        return response.topics.flatMap { topic in
            topic.partitions.map { (TopicPartition(topic: topic.name, partition: $0.partitionIndex), .of($0.errorCode)) }
        }
    }
}
