package import Admin
import Client
import Configuration
package import Messages
package import Metadata
import Vocabulary

/// Cordons, reassignments and throttles, through Kafka's admin APIs.
package struct MoveOperations {
    /// The replication throttle that the cluster, a broker or a topic had before a move.
    struct Throttle: Sendable {
        fileprivate let type: Int8
        fileprivate let resource: String
        fileprivate var values: [(name: String, value: String)] = []
        /// The broker follows the cluster's rate, and gets none of its own.
        fileprivate var inherits: Bool = false

        var isBroker: Bool { type == AdminRequests.brokerResource }
        fileprivate var names: [String] {
            ["leader", "follower"].map { "\($0).replication.throttled.\(isBroker ? "rate" : "replicas")" }
        }
    }

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    package func cordon(_ id: Int32, _ isCordoned: Bool = true) throws {
        let name = "cordoned.log.dirs"
        try connection.alter(
            AdminRequests.alterConfigs(
                AdminRequests.brokerResource, "\(id)", set: isCordoned ? [(name, "*")] : [],
                delete: isCordoned ? [] : [name]))
    }

    package func start(_ moves: [ReplicaMove]) throws {
        for move in moves {
            for (id, path) in move.directories.sorted(by: { $0.key < $1.key }) {
                // For a replica that does not exist yet, the broker reports an error and remembers the directory (KIP-113).
                let topic = AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic(
                    name: move.partition.topic, partitions: [move.partition.partition])
                let response = try connection.call(
                    AlterReplicaLogDirsRequest(dirs: [.init(path: path, topics: [topic])]), to: .broker(id))
                for result in response.results.flatMap(\.partitions)
                where move.from.contains(id) && ErrorCode.of(result.errorCode) != .unknownTopicOrPartition {
                    try ResourceError.check(result.errorCode, nil, "\(move.partition) on broker \(id)")
                }
            }
        }
        let assignments = moves.map { ($0.partition.topic, $0.partition.partition, $0.to.map(\.value)) }
        let response = try connection.call(AdminRequests.reassign(assignments))
        try ResourceError.check(response.errorCode, response.errorMessage, "the reassignment")
        for topic in response.responses {
            // A topic that was deleted meanwhile is no failure.
            for result in topic.partitions where ErrorCode.of(result.errorCode) != .unknownTopicOrPartition {
                try ResourceError.check(
                    result.errorCode, result.errorMessage, "\(topic.name)-\(result.partitionIndex)")
            }
        }
    }

    /// One that is not in sync is left to the controller's periodic election.
    func electPreferredLeaders(of partitions: [TopicPartition]) throws {
        if partitions.isEmpty { return }
        var request = AdminRequests.elect([], unclean: false)
        request.topicPartitions = Dictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }.map
        {
            .init(topic: $0.key, partitions: $0.value.map(\.partition))
        }
        _ = try connection.call(request)
    }

    package func ongoing() throws -> ListPartitionReassignmentsResponse {
        let response = try connection.call(AdminRequests.listReassignments())
        try ResourceError.check(response.errorCode, response.errorMessage, "reassignments")
        return response
    }

    /// Of the cluster, the running brokers and these topics.
    ///
    /// A broker's own rate can be removed only while it runs, so a move sets the cluster's rate where possible. Some
    /// Kafka releases ignore that one.
    func throttles(of topics: [String]) throws -> [Throttle] {
        var results = try connection.retrying {
            try connection.runningBrokers.flatMap {
                try connection.call(
                    AdminRequests.describeConfigs(AdminRequests.brokerResource, ["\($0)"]), to: .broker($0)
                ).results
            }
        }
        let isNeedletail = results.allSatisfy {
            $0.configs.contains { $0.name == "log.dir.throttle.free.bytes" }
        }
        if isNeedletail {
            results += try connection.call(AdminRequests.describeConfigs(AdminRequests.brokerResource, [""]))
                .results
        }
        if !topics.isEmpty {
            results += try connection.call(AdminRequests.describeTopicConfigs(topics), to: .any).results
        }
        return try results.filter { ErrorCode.of($0.errorCode) != .unknownTopicOrPartition }.map { result in
            // A denied description looks as if no throttle were set, and restoring that would delete one.
            try ResourceError.check(
                result.errorCode, result.errorMessage, "describe-configs on \(result.resourceName)")
            var throttle = Throttle(type: result.resourceType, resource: result.resourceName)
            let own: ConfigSource =
                throttle.resource.isEmpty
                ? .dynamicDefaultBroker : throttle.isBroker ? .dynamicBroker : .topic
            for config in result.configs
            where throttle.names.contains(config.name) && config.configSource == own.rawValue {
                if let value = config.value { throttle.values.append((config.name, value)) }
            }
            throttle.inherits = isNeedletail && own == .dynamicBroker && throttle.values.isEmpty
            return throttle
        }
    }

    func limit(_ throttles: [Throttle], toBytesPerSecond rate: Int64) throws {
        for throttle in throttles where !throttle.inherits {
            try set(throttle, to: throttle.names.map { ($0, throttle.isBroker ? "\(rate)" : "*") })
        }
    }

    /// Continues after a failure, and then throws the first.
    /// - Returns: the stopped brokers that keep the move's rate.
    func restore(_ throttles: [Throttle]) throws -> [String] {
        let results = throttles.map { throttle in Result { try set(throttle, to: throttle.values) } }
        return try zip(throttles, results).filter { try !$1.get() && !$0.inherits }.map(\.0.resource)
    }

    /// - Returns: false for a stopped broker.
    @discardableResult
    private func set(_ throttle: Throttle, to values: [(name: String, value: String)]) throws -> Bool {
        let unset = throttle.names.filter { name in !values.contains { $0.name == name } }
        do {
            try connection.alter(
                AdminRequests.alterConfigs(throttle.type, throttle.resource, set: values, delete: unset))
        } catch let error as ResourceError where error.code == .unknownTopicOrPartition {
            // The topic was deleted during the move.
        } catch let error as ClientError
            where throttle.isBroker && !throttle.resource.isEmpty && error.isRetriable
        {
            return false
        }
        return true
    }
}
