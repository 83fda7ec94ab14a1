import Admin
import Client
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
    /// Makes one attempt, so that `retrying` also repeats the checks before a request.
    let connection: MirrorConnection
    private let retryingConnection: MirrorConnection

    /// Keeps a response about many topics or groups small.
    static let itemsPerRequest: Int = 200

    init(link: MirrorLink, side: MirrorCopier.Side) {
        (self.link, self.side, connection) = (link, side, MirrorConnection(link, side, retryMs: 0))
        retryingConnection = MirrorConnection(link, side, retryMs: link.timeoutMs)
    }

    var groups: GroupOperations { GroupOperations(connection) }

    /// Repeats `body` while it fails in a way that passes, up to the request timeout.
    func retrying<Value>(needs permission: String? = nil, _ body: () throws -> Value) throws -> Value {
        do { return try retryingConnection.retrying(body) } catch let error as ClientError {
            throw MirrorError(error, at: side, needs: permission)
        }
    }

    func call<Request: RequestMessage>(_ request: Request, versions: ClosedRange<Int16> = 0...Int16.max)
        throws -> Request.Response
    {
        try retrying {
            try retryingConnection.call(
                request, versionMin: versions.lowerBound, versionMax: versions.upperBound)
        }
    }

    func metadata() throws -> ClusterView { try retrying { try connection.refresh(topics: nil) } }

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
            _ = try byLeader(places, metadata())
            let results = try OffsetOperations(connection).list(places, at: timestamp)
            return try results.reduce(into: [:]) { found, entry in
                let offset = try entry.value.mapError { $0.about("\(entry.key)") }.get().offset
                if offset < 0 { throw ClientError.broker(.offsetNotAvailable, "\(entry.key)") }
                found[entry.key] = offset
            }
        }
    }

    func byLeader(_ places: [TopicPartition], _ view: ClusterView) throws(ClientError) -> [(
        key: BrokerID, value: [TopicPartition]
    )] {
        let groups = Dictionary(grouping: places) { view[$0]?.leader ?? .none }
        if let place = groups[.none]?.first { throw .broker(.leaderNotAvailable, "\(place) has no leader") }
        return groups.sorted { $0.key < $1.key }
    }
}

extension ClientError {
    /// Names the subject of a broker's refusal.
    func about(_ subject: String) -> ClientError {
        if case .broker(let code, _) = self { .broker(code, subject) } else { self }
    }
}
