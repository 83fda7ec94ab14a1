import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

/// A Streams thread. Like the Java client, it reports its tasks only after a change or a failed request.
final class StreamsClient {
    typealias Request = StreamsGroupHeartbeatRequest

    let id: String
    let process: String
    var topology = [StreamsClient.part("0", ["in"], changelogs: ["log"])]
    var mayCreate = true
    var epoch: Int32 = 0
    var tasks = TaskSet()
    var endpoints: [String: [Int32]] = [:]
    var creations: [CreateTopicsRequest] = []
    private var reported: TaskSet?
    private var endpointsEpoch: Int32 = 0
    private let fixture: Fixture

    init(_ id: String, process: String? = nil, _ fixture: Fixture) {
        (self.id, self.process, self.fixture) = (id, process ?? id, fixture)
    }

    static func part(
        _ id: String, _ sources: [String], repartitioned: [(String, Int32)] = [], sinks: [String] = [],
        changelogs: [String] = [], joins: Bool = false
    ) -> Request.Subtopology {
        func info(_ name: String, _ partitions: Int32) -> Request.TopicInfo {
            var info = Request.TopicInfo()
            (info.name, info.partitions) = (name, partitions)
            return info
        }
        var part = Request.Subtopology()
        (part.subtopologyId, part.sourceTopics, part.repartitionSinkTopics) = (id, sources, sinks)
        (part.repartitionSourceTopics, part.stateChangelogTopics) = (
            repartitioned.map(info), changelogs.map { info($0, 0) }
        )
        var group = Request.CopartitionGroup()
        (group.sourceTopics, group.repartitionSourceTopics) = (
            sources.indices.map { Int16($0) }, repartitioned.indices.map { Int16($0) }
        )
        if joins { part.copartitionGroups = [group] }
        return part
    }

    @discardableResult
    func heartbeat(losesResponse: Bool = false, _ change: (inout Request) -> Void = { _ in })
        -> StreamsGroupHeartbeatResponse
    {
        var request = Request()
        (request.groupId, request.memberId, request.memberEpoch) = ("g", id, epoch)
        request.endpointInformationEpoch = endpointsEpoch
        if epoch == 0 {
            (request.topology, request.userEndpoint) = (Request.Topology(), Request.Endpoint())
            request.topology?.subtopologies = topology
            request.userEndpoint?.host = process
            (request.processId, request.rebalanceTimeoutMs, tasks, reported) = (
                process, 20_000, TaskSet(), nil
            )
        }
        if reported != tasks {
            (request.activeTasks, request.standbyTasks, request.warmupTasks) = (
                tasks.active.lists(), tasks.standby.lists(), []
            )
        }
        change(&request)
        let (response, creation) = fixture.shard.streams.heartbeat(
            request, Caller(id: 0, version: 0, clientID: "c", host: "/h")
        ) { _ in mayCreate }
        fixture.settle()
        if let creation { creations.append(creation) }
        reported = losesResponse || response.errorCode != 0 ? nil : tasks
        if reported == nil { return response }
        (epoch, endpointsEpoch) = (response.memberEpoch, response.endpointInformationEpoch)
        if let active = response.activeTasks { tasks = TaskSet(active, response.standbyTasks!) }
        if let all = response.partitionsByUserEndpoint {
            endpoints = Dictionary(
                all.map { ($0.userEndpoint.host, $0.activePartitions.flatMap(\.partitions)) }
            ) { $1 }
        }
        return response
    }

    func leave() { heartbeat { ($0.memberEpoch, $0.topology) = (-1, nil) } }

    func commit(_ partition: Int32, epoch: Int32) -> ErrorCode {
        var request = OffsetCommitRequest()
        (request.groupId, request.memberId, request.generationIdOrMemberEpoch, request.topics) = (
            "g", id, epoch, [.init()]
        )
        (request.topics[0].name, request.topics[0].partitions) = ("in", [.init()])
        (request.topics[0].partitions[0].partitionIndex, request.topics[0].partitions[0].committedOffset) = (
            partition, 7
        )
        defer { fixture.settle() }
        return ErrorCode(
            rawValue: fixture.shard.commit(request, version: 9).topics[0].partitions[0].errorCode)!
    }
}
