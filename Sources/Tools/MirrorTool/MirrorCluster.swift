import Admin
import Client
import CommandSupport
import Configuration
import Messages
import Metadata
import MirrorCopy
import Records
import Vocabulary
import Wire

/// Admin requests to one side of a mirror. Failures are `MirrorError`s.
struct MirrorCluster {
    struct Config {
        let value: String
        /// Set on the topic, not inherited from the broker.
        let isOverride: Bool
        /// Set neither on the topic nor on its broker.
        let isDefault: Bool
    }

    let link: MirrorLink
    let side: MirrorCopier.Side
    /// Makes one attempt, so that `retrying` also repeats the checks before a request.
    let connection: MirrorConnection
    let retryingConnection: MirrorConnection
    /// The topics that `metadata` asks for; nil for all.
    var scope: [String]?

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

    func metadata() throws -> ClusterView { try retrying { try connection.refresh(topics: scope) } }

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
                        Config(
                            value: $0, isOverride: config.configSource == ConfigSource.topic.rawValue,
                            isDefault: config.configSource == ConfigSource.default.rawValue)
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

    /// From the log start offset to the high watermark.
    func bounds(of places: [TopicPartition]) throws -> [TopicPartition: Range<Int64>] {
        if places.isEmpty { return [:] }
        let starts = try offsets(of: places, at: MirrorRequests.earliest)
        return Dictionary(
            uniqueKeysWithValues: try offsets(of: places).map { ($0, min(starts[$0] ?? 0, $1)..<$1) })
    }

    func read(
        _ place: TopicPartition, from offset: Int64, bytesMax: Int32, isCommitted: Bool = false,
        _ body: (FetchedChunk) throws -> Void
    ) throws {
        var isRetry = false
        try retrying(needs: "read on the topic") {
            if exchange(&isRetry, with: true) { _ = try metadata() }
            do {
                try PageReader(connection, readsCommitted: isCommitted).chunk(
                    of: place, from: offset, bytesMax: bytesMax
                ).map(body)
            } catch let error as PartitionError {
                throw error.cause.about("\(place)")
            } catch let error as RecordError {
                throw MirrorError("\(place): a batch near offset \(offset) cannot be read (\(error))")
            }
        }
    }

    func read(_ place: TopicPartition, _ offsets: Range<Int64>, _ body: (FetchedChunk) throws -> Void) throws
    {
        var next = offsets.lowerBound
        while case let offset = next, offset < offsets.upperBound {
            try read(place, from: offset, bytesMax: 1 << 20) { chunk in
                try body(
                    FetchedChunk(
                        place: place, response: chunk.bytes, from: chunk.from,
                        before: Offset(offsets.upperBound)))
                next = chunk.next.value
            }
            if next == offset {
                throw MirrorError(.unreachable("\(place) has no records at offset \(offset)"), at: side)
            }
        }
    }

    /// Changes the configs of topics.
    func alter(_ requests: [IncrementalAlterConfigsRequest], validateOnly: Bool = false) throws {
        for batch in requests.chunks(of: Self.itemsPerRequest) {
            var request = IncrementalAlterConfigsRequest()
            (request.resources, request.validateOnly) = (batch.flatMap(\.resources), validateOnly)
            for result in try call(request).responses where result.errorCode != 0 {
                let problem = brokerProblem(
                    .of(result.errorCode), result.errorMessage, needs: "alter-configs on the topic")
                throw MirrorError("topic \(result.resourceName): \(problem)")
            }
        }
    }

    /// Waits until the leaders know of a promotion or demotion. The probe is a mirrored batch at an offset that no log has,
    /// which both kinds of topic refuse.
    func awaitLeaders(of topics: [MirrorInventory.Topic], areMirrors: Bool) throws {
        var probe = MirrorRun(at: 1 << 61)
        probe.skip(to: probe.start + 1)
        let ids = Dictionary(uniqueKeysWithValues: topics.map { ($0.name, $0.target!.id) })
        let places = topics.flatMap { $0.places(in: $0.target) }
        try retrying {
            let view = try metadata()
            // A leader that is elected later has the new config.
            let calls = try byLeader(places.filter { view[$0]?.leader ?? .none != .none }, view).map {
                leader, places in
                let runs = places.map {
                    (topic: $0.topic, id: ids[$0.topic]!, partition: $0.partition, bytes: probe.bytes)
                }
                return (
                    MirrorRequests.produce(runs, timeoutMs: link.timeoutMs), Cluster.Target.broker(leader)
                )
            }
            for result: Result<ProduceResponse, ClientError> in try link.send(calls, at: side) {
                let codes = try result.get().responses.flatMap(\.partitionResponses).map {
                    ErrorCode.of($0.errorCode)
                }
                guard codes.contains(areMirrors ? .invalidRequest : .offsetOutOfRange) else { continue }
                throw ClientError.broker(
                    .leaderNotAvailable,
                    "the topics are \(areMirrors ? "demoted" : "promoted"), but a leader does not know it yet"
                )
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
