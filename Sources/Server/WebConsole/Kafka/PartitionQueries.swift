import Admin
import BrokerRuntime
import HashTreeCollections
import JSONValues
import Messages
import Metadata
import Vocabulary

/// Looks up topics, offsets and sizes for the endpoints.
struct PartitionQueries {
    typealias Topic = MetadataResponse.MetadataResponseTopic
    typealias Offsets = [TopicPartition: ListOffsetsResponse.ListOffsetsPartitionResponse]
    typealias Replica = DescribeLogDirsResponse.DescribeLogDirsPartition

    static let latest: Int64 = -1
    static let earliest: Int64 = -2

    private static let leaderTimeoutMs: Int64 = 5000

    let call: APICall

    init(_ call: APICall) { self.call = call }

    var runningBrokers: [BrokerID] { call.admin.runningBrokers }

    /// Includes the entries with errors. Never creates a topic.
    func metadata(of names: [String]) throws -> [Topic] {
        names.isEmpty ? [] : try call.kafka.call(AdminRequests.metadata(of: names)).topics
    }

    /// - Parameter name: default: the one in the path.
    func topic(_ name: String? = nil) throws -> Topic {
        let name = name ?? call.text("topic") ?? ""
        guard let topic = try metadata(of: [name]).first else {
            throw APIError(.unknownTopicOrPartition, about: "topic \(name)")
        }
        let message =
            topic.errorCode == ErrorCode.invalidTopicException.rawValue ? TopicName.problem(name) : nil
        try APIError.check(topic.errorCode, message, about: "topic \(name)")
        return topic
    }

    /// Partitions whose leader does not respond are missing from the result.
    /// - Parameters:
    ///   - timeOf: also returns the timestamps of the records at these offsets.
    ///   - isRequired: waits longer, and retries during an election.
    func offsets(
        of places: [TopicPartition], at timestamp: Int64, isCommitted: Bool = false,
        timeOf: [TopicPartition: Int64] = [:],
        isRequired: Bool = false
    ) throws -> Offsets {
        try OffsetOperations(call.admin).list(
            places, at: timestamp, readsCommitted: isCommitted, timeOf: timeOf, retries: isRequired,
            withinMs: isRequired ? Self.leaderTimeoutMs : KafkaSession.detailTimeoutMs
        ).compactMapValues { try? $0.get() }
    }

    /// - Throws: unless every leader responds.
    func locate(_ position: LogPosition, in places: [TopicPartition]) throws -> [LocatedOffset] {
        do {
            return try OffsetOperations(call.admin).locate(
                position, in: places, withinMs: Self.leaderTimeoutMs)
        } catch let error as PartitionError {
            throw APIError(.leaderNotAvailable, about: "partition \(error.place)")
        }
    }

    /// The size of each replica on a running broker. Empty without permission.
    /// - Parameter places: nil for all.
    func sizes(of places: [TopicPartition]?, timeoutMs: Int64 = KafkaSession.detailTimeoutMs) throws
        -> [TopicPartition: [BrokerID: Int64]]
    {
        try replicas(of: places, timeoutMs: timeoutMs).mapValues { $0.mapValues(\.partitionSize) }
    }

    /// Like `sizes`, with the remote bytes and the upload lag.
    func replicas(of places: [TopicPartition]?, timeoutMs: Int64 = KafkaSession.detailTimeoutMs) throws
        -> [TopicPartition: [BrokerID: Replica]]
    {
        guard places?.isEmpty != true, call.allows(Access(.describe, .cluster)) else { return [:] }
        let request = AdminRequests.describeLogDirs(of: places)
        var found: [TopicPartition: [BrokerID: Replica]] = [:]
        for (broker, response) in try call.kafka.callEach(request, on: runningBrokers, timeoutMs: timeoutMs) {
            for (place, replica) in response.replicas { found[place, default: [:]][broker] = replica }
        }
        return found
    }

    /// A request for one broker's state and traffic, which needs DESCRIBE on the cluster.
    static var statisticsRequest: DescribeClusterRequest {
        DescribeClusterRequest(includeFencedBrokers: true, includeStatistics: true)
    }

    /// For data that is read from this broker's own state. A denial is audited.
    @discardableResult
    func requireDescribeCluster() throws -> DescribeClusterResponse {
        let response = try call.kafka.call(Self.statisticsRequest)
        try APIError.check(response.errorCode, about: "DESCRIBE on the cluster")
        return response
    }

    func offsetsInBody(allowsRepeats: Bool) throws -> [TopicPartition: Int64] {
        var offsets: [TopicPartition: Int64] = [:]
        let items = call.body["offsets"]?.items ?? []
        for (name, entries) in Dictionary(grouping: items, by: { $0["topic"]?.string ?? "" }) {
            let topic = try topic(name)
            for entry in entries {
                let place = try topic.place(entry["partition"]?.integer ?? 0)
                if offsets.updateValue(entry["offset"]?.integer ?? 0, forKey: place) != nil, !allowsRepeats {
                    throw APIError.invalid("body.offsets names the partition \(place) twice.")
                }
            }
        }
        return offsets
    }
}

extension MetadataResponse.MetadataResponseTopic {
    var places: [TopicPartition] {
        partitions.map { TopicPartition(topic: name ?? "", partition: $0.partitionIndex) }.sorted()
    }

    func place(_ partition: Int64) throws -> TopicPartition {
        guard partition < partitions.count else {
            throw APIError(
                .unknownTopicOrPartition,
                "It has no partition \(partition); the last is \(partitions.count - 1).",
                about: "topic \(name ?? "")")
        }
        return TopicPartition(topic: name ?? "", partition: Int32(partition))
    }
}
