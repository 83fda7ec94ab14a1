import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Vocabulary
import Wire

/// Admin requests to one side of a mirror. Failures are `MirrorError`s.
struct MirrorCluster {
    struct Config {
        let value: String
        /// Set on the topic, not inherited from the broker.
        let isOverride: Bool
    }

    let link: MirrorLink
    let side: MirrorCopier.Side

    /// Keeps a response about many topics or groups small.
    static let itemsPerRequest: Int = 200

    private var connection: MirrorConnection { MirrorConnection(link, side) }

    /// Repeats `body` while it fails in a way that passes, up to the request timeout.
    func retrying<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try connection.retrying(body) } catch let error as ClientError {
            throw MirrorError(error, at: side)
        }
    }

    /// One attempt each. A failure is a `ClientError`.
    func attempt<Request: RequestMessage>(_ calls: [(MessageCall<Request>, Cluster.Target)]) throws
        -> [Result<Request.Response, ClientError>]
    {
        try connection.exchange(calls, withinMs: nil)
    }

    func call<Request: RequestMessage>(
        _ request: Request, to route: AdminRoute = .controller,
        versions: ClosedRange<Int16> = 0...Int16.max
    )
        throws -> Request.Response
    {
        try retrying {
            try connection.call(
                request, to: route, versionMin: versions.lowerBound, versionMax: versions.upperBound)
        }
    }

    func coordinator(of group: String) throws -> BrokerID {
        try connection.coordinator(of: group.exact)
    }

    /// All topics, without those that earlier responses had.
    func metadata() throws -> ClusterView {
        var request = MetadataRequest()
        request.topics = nil
        var view = ClusterView()
        view.apply(try call(request, versions: 2...12))
        return view
    }

    /// A topic that has just been deleted has no entry.
    func configs(of topics: [String]) throws -> [ExactText: [String: Config]] {
        var found: [ExactText: [String: Config]] = [:]
        for names in topics.chunks(of: Self.itemsPerRequest) {
            for result in try call(AdminRequests.describeTopicConfigs(names), versions: 1...4).results {
                let code = ErrorCode.of(result.errorCode)
                if code == .unknownTopicOrPartition { continue }
                guard code == .none else {
                    let problem = brokerProblem(
                        code, result.errorMessage, needs: "describe-configs on the topic")
                    throw MirrorError("\(side.rawValue): topic \(result.resourceName): \(problem)")
                }
                var configs: [String: Config] = [:]
                for config in result.configs {
                    configs[config.name] = config.value.map {
                        Config(value: $0, isOverride: config.configSource == ConfigSource.topic.rawValue)
                    }
                }
                found[result.resourceName.exact] = configs
            }
        }
        return found
    }

    /// The high watermarks, or the log start offsets.
    func offsets(of places: [TopicPartition], at timestamp: Int64 = MirrorRequests.latest) throws
        -> [TopicPartition: Int64]
    {
        try retrying {
            let calls = try byLeader(places, metadata()).map {
                (MirrorRequests.listOffsets($0.value, at: timestamp), Cluster.Target.broker($0.key))
            }
            var found: [TopicPartition: Int64] = [:]
            for topic in try attempt(calls).flatMap({ try $0.get().topics }) {
                for part in topic.partitions {
                    let place = TopicPartition(topic: topic.name, partition: part.partitionIndex)
                    guard part.errorCode == 0 else {
                        throw ClientError.broker(.of(part.errorCode), "\(place)")
                    }
                    found[place] = part.offset
                }
            }
            if let missing = places.first(where: { found[$0] ?? -1 < 0 }) {
                throw ClientError.broker(.offsetNotAvailable, "\(missing)")
            }
            return found
        }
    }

    func byLeader(_ places: [TopicPartition], _ view: ClusterView) throws(ClientError) -> [BrokerID:
        [TopicPartition]]
    {
        let groups = Dictionary(grouping: places) { view[$0]?.leader ?? .none }
        if let place = groups[.none]?.first { throw .broker(.leaderNotAvailable, "\(place) has no leader") }
        return groups
    }
}

extension Array {
    func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0..<Swift.min(count, $0 + size)]) }
    }
}
