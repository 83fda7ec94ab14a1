import BrokerRuntime
import CommitLog
import Configuration
import Messages
import Metadata
import Partitions
import RemoteLog
import RemoteReads
import Replication
import Requests
import Vocabulary

/// ListOffsets (2): where a partition starts, ends or reaches a timestamp. Source: KIP-79, KIP-405, KIP-734,
/// KIP-1005, KIP-1023.
final class ListOffsetsHandler: APIHandler {
    /// Asks any replica for its own log end offset.
    private static let debugReplicaID: Int32 = -2

    /// The time of a lagging group's record is optional, and must not delay the end offset for long.
    private static let recordTimeWaitMs: Int64 = 2000

    private typealias TieredItem = (topic: Int, partition: Int, lookUp: TieredLookUp)

    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private let fsyncWaits: FsyncWaits

    init(loop: LoopEnvironment, connections: ClientConnections, writer: PartitionWriter) {
        self.loop = loop
        self.connections = connections
        fsyncWaits = FsyncWaits(loop: loop, writer: writer)
    }

    /// `route` checks each topic.
    static func accesses(of request: ListOffsetsRequest, version: Int16) -> [Access] { [] }

    static func route(_ request: ListOffsetsRequest, with router: Router) -> Route<ListOffsetsRequest> {
        let forwarding = Forwarding.toLeader(waitMs: max(request.timeoutMs, PendingFsync.waitMaxMs))
        return Route(request, topics: \.topics, \.partitions, results: \.topics, \.partitions, forwarding) {
            topic in
            // A replica's own log end offset shows records that are not committed.
            if request.replicaId == debugReplicaID, router.denial(of: .clusterAction) != nil {
                return .denied(ErrorCode.topicAuthorizationFailed.rawValue)
            }
            // Group coordinators measure lag with this request.
            if router.hasAuthorizer, router.permissions.isFromBroker { return nil }
            return router.denial(of: Access(.describe, topic: topic.name))
        } destination: { topic, partition in
            let index = partition.partitionIndex
            if request.replicaId == debugReplicaID,
                router.topology.topic(named: topic.name)?.partition(index) != nil
            {
                return .here
            }
            return router.leader(ofTopic: topic.name, partition: index)
        }
    }

    static func errorResponse(to request: ListOffsetsRequest, _ error: ErrorCode, version: Int16)
        -> ListOffsetsResponse
    {
        var response = ListOffsetsResponse()
        response.topics = request.topics.map { asked in
            var topic = ListOffsetsResponse.ListOffsetsTopicResponse(name: asked.name)
            topic.partitions = asked.partitions.map { partition in
                .init(partitionIndex: partition.partitionIndex, errorCode: error.rawValue)
            }
            return topic
        }
        return response
    }

    func handle(_ request: ListOffsetsRequest, _ reply: Reply<ListOffsetsResponse>) {
        let connection = connections[reply.context.origin.connection]
        let timeoutMs =
            request.timeoutMs > 0 ? min(request.timeoutMs, PendingFsync.waitMaxMs) : PendingFsync.waitMaxMs
        // After a timeout the response has the old high watermark: a stalled disk must not keep consumers from the
        // committed records.
        fsyncWaits.wait(for: pendingSyncs(for: request), timeoutMs: timeoutMs, on: connection) {
            [unowned self] in
            respond(to: request, reply, connection)
        }
    }

    private func pendingSyncs(for request: ListOffsetsRequest) -> [PendingFsync] {
        if request.replicaId == Self.debugReplicaID { return [] }
        var syncs: [PendingFsync] = []
        for asked in request.topics {
            guard let topic = loop.topic(named: asked.name) else { continue }
            for wanted in asked.partitions where Self.dependsOnHighWatermark(wanted.timestamp) {
                guard let partition = topic.partition(wanted.partitionIndex),
                    let sync = PendingFsync(
                        of: partition, inSyncMin: topic.config.minInSyncReplicas,
                        currentEpoch: LeaderEpoch(wanted.currentLeaderEpoch))
                else { continue }
                syncs.append(sync)
            }
        }
        return syncs
    }

    private func respond(
        to request: ListOffsetsRequest, _ reply: Reply<ListOffsetsResponse>, _ connection: BrokerConnection?
    ) {
        var response = ListOffsetsResponse()
        var lookUps: [TimestampLookUps.Item] = []
        var tiered: [TieredItem] = []
        for asked in request.topics {
            var topic = ListOffsetsResponse.ListOffsetsTopicResponse(name: asked.name)
            let (known, duplicates) = (
                loop.topic(named: asked.name), Self.duplicates(in: asked.partitions)
            )
            for wanted in asked.partitions {
                var result = ListOffsetsResponse.ListOffsetsPartitionResponse(
                    partitionIndex: wanted.partitionIndex)
                do throws(ErrorCode) {
                    if duplicates.contains(wanted.partitionIndex) { throw .invalidRequest }
                    if wanted.timestamp < 0, reply.version < Self.firstVersion(of: wanted.timestamp) {
                        throw .unsupportedVersion
                    }
                    guard let partition = known?.partition(wanted.partitionIndex) else {
                        throw loop.topology.error(forMissing: wanted.partitionIndex, ofTopicNamed: asked.name)
                    }
                    if let lookUp = try Self.find(
                        wanted, of: request, in: partition, &result, version: reply.version)
                    {
                        if partition.tier.isTiered {
                            tiered.append((response.topics.count, topic.partitions.count, lookUp))
                        } else {
                            lookUps.append(
                                .init(
                                    topic: response.topics.count, partition: topic.partitions.count,
                                    lookUp: lookUp.local))
                        }
                    }
                } catch {
                    result.errorCode = error.rawValue
                }
                topic.partitions.append(result)
            }
            response.topics.append(topic)
        }
        if lookUps.isEmpty { return complete(response, with: tiered, request, reply) }
        let work = TimestampLookUps(lookUps, completing: response, version: reply.version)
        loop.work.run(work, for: connection) { [unowned self] in
            complete(work.response, with: tiered, request, reply)
        }
    }

    private func complete(
        _ response: ListOffsetsResponse, with items: [TieredItem], _ request: ListOffsetsRequest,
        _ reply: Reply<ListOffsetsResponse>
    ) {
        if items.isEmpty { return reply.send(response) }
        var timeoutMs =
            request.timeoutMs > 0
            ? Int64(request.timeoutMs) : loop.configs[TieringProperties.listOffsetsRequestTimeoutMs]
        if items.allSatisfy({ response.topics[$0.topic].partitions[$0.partition].offset >= 0 }) {
            timeoutMs = min(timeoutMs, Self.recordTimeWaitMs)
        }
        RemoteLookUps(count: items.count, on: loop) { index, objects throws(RemoteError) in
            try items[index].lookUp.run(objects)
        }
        .run(timeoutMs: timeoutMs) { [loop] outcomes in
            var response = response
            for (item, outcome) in zip(items, outcomes) {
                var result = response.topics[item.topic].partitions[item.partition]
                switch outcome {
                case .success(let found): result.complete(with: found, version: reply.version)
                case _ where result.offset >= 0: break
                case .failure(let error): result.errorCode = loop.remote.clientError(for: error).rawValue
                case nil: result.errorCode = ErrorCode.requestTimedOut.rawValue
                }
                response.topics[item.topic].partitions[item.partition] = result
            }
            reply.send(response)
        }
    }

    /// Fills in the result, or returns the lookup that will.
    private static func find(
        _ wanted: ListOffsetsRequest.ListOffsetsPartition, of request: ListOffsetsRequest,
        in partition: Partition, _ result: inout ListOffsetsResponse.ListOffsetsPartitionResponse,
        version: Int16
    ) throws(ErrorCode) -> TieredLookUp? {
        if [-1, -2].contains(wanted.timestamp), request.replicaId != debugReplicaID,
            let log = partition.logBeingRestored(currentEpoch: LeaderEpoch(wanted.currentLeaderEpoch))
        {
            result.offset = (wanted.timestamp == -1 ? log.requiredEnd : log.start).value
            return nil
        }
        let isDebugging = request.replicaId == debugReplicaID
        let bounds: Partition.Bounds
        do throws(Partition.Failure) {
            bounds = try partition.bounds(
                currentEpoch: LeaderEpoch(wanted.currentLeaderEpoch), followerWillDo: isDebugging)
        } catch { throw error.code }
        // Offsets must not appear to go backward after a leader change (KIP-207).
        if bounds.isBehindItsPast, dependsOnHighWatermark(wanted.timestamp) { throw .offsetNotAvailable }
        let end = request.isolationLevel == 1 ? bounds.lastStableOffset : bounds.highWatermark
        let reader = TieredReader(partition, bounds.reader)
        func found(_ offset: Offset, remoteEpoch: LeaderEpoch? = nil) {
            result.offset = offset.value
            if version >= 4 {
                result.leaderEpoch =
                    (offset < bounds.reader.startOffset ? remoteEpoch ?? .unknown : bounds.epoch(at: offset))
                    .value
            }
        }
        switch wanted.timestamp {
        case -1:
            result.offset = (isDebugging ? bounds.reader.endOffset : end).value
            if version >= 4 { result.leaderEpoch = bounds.leaderEpoch.value }
            // Needletail's extension for lag in seconds: the result also has the timestamp of that record.
            if wanted.timeOfOffset >= 0, wanted.timeOfOffset < end.value {
                return TieredLookUp(.record(Offset(wanted.timeOfOffset)), in: reader, bound: end)
            }
        case -2: found(bounds.startOffset, remoteEpoch: partition.tier.log?.startEpoch)
        // The earliest local offset.
        case -4: found(max(bounds.startOffset, bounds.reader.startOffset))
        // Under continuous load the newest record is always above the high watermark, and must not hide the others.
        case -3: return TieredLookUp(.maxTimestamp(logEnd: bounds.highWatermark), in: reader, bound: end)
        // The last uploaded offset, and the first that awaits its upload.
        case -5:
            if let manifest = partition.tier.log?.manifest {
                found(manifest.end + -1, remoteEpoch: manifest.lastEpoch)
            }
        case -6:
            if partition.tier.isTiered || partition.tier.log?.manifest != nil {
                found(max(partition.tier.log?.end ?? 0, bounds.startOffset))
            }
        case let time: return TieredLookUp(.time(Timestamp(milliseconds: time)), in: reader, bound: end)
        }
        return nil
    }

    /// Lookups by time, of the latest offset (-1) and of the largest timestamp (-3).
    private static func dependsOnHighWatermark(_ timestamp: Int64) -> Bool {
        timestamp >= -1 || timestamp == -3
    }

    /// The version that introduced a special timestamp.
    private static func firstVersion(of timestamp: Int64) -> Int16 {
        switch timestamp {
        case -1, -2: 1
        case -3: 7
        case -4: 8
        case -5: 9
        case -6: 11
        default: .max
        }
    }

    private static func duplicates(in partitions: [ListOffsetsRequest.ListOffsetsPartition]) -> Set<Int32> {
        if partitions.count < 2 { return [] }
        var seen: Set<Int32> = []
        return Set(partitions.map(\.partitionIndex).filter { !seen.insert($0).inserted })
    }
}
