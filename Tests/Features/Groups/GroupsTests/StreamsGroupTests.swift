import Coordinators
import Messages
import Testing
import Vocabulary
import Wire

@testable import Groups

struct StreamsGroupTests {
    private let fixture = Fixture {
        ($0.streams.initialDelayMs, $0.streams.assignmentIntervalMs, $0.streams.standbyReplicas) = (0, 0, 1)
    }

    init() {
        fixture.makeTopic("in", TopicID(high: 1, low: 1), 4)
        fixture.makeTopic("log", TopicID(high: 1, low: 2), 4)
        fixture.makeTopic("wide", TopicID(high: 1, low: 3), 6)
    }

    private var described: StreamsGroupDescribeResponse.DescribedGroup {
        fixture.shard.streams.describe("g", forOperator: false)
    }

    private func converge(_ clients: [StreamsClient]) {
        for _ in 0..<5 { for client in clients { client.heartbeat() } }
    }

    /// Keeps the last record of each key, except tombstones.
    private func compact() {
        var seen: Set<[UInt8]> = []
        fixture.log = fixture.log.reversed().filter { seen.insert($0.key).inserted && $0.value != nil }
            .reversed()
    }

    @Test(arguments: 1...4)
    func `no task runs twice through joins, lost responses, compaction and failovers`(seed: Int) throws {
        var random = SeededGenerator(seed: UInt64(seed))
        var clients = [StreamsClient("first", fixture)]
        clients[0].heartbeat()
        for step in 0..<300 {
            switch Int.random(in: 0..<20, using: &random) {
            case 0 where clients.count < 6:
                clients.append(StreamsClient("m\(step)", process: "p\(step % 3)", fixture))
            case 1 where clients.count > 2:
                clients.remove(at: .random(in: clients.indices, using: &random)).leave()
            case 2:
                let before = described.encoded(version: 0)
                if step.isMultiple(of: 2) { compact() }
                try fixture.failOver()
                #expect(described.encoded(version: 0) == before)
            case let choice:
                let response = clients.randomElement(using: &random)!.heartbeat(losesResponse: choice < 8)
                try #require(response.errorCode == 0)
            }
            let active = clients.flatMap(\.tasks.active)
            let copies = clients.flatMap { client in
                client.tasks.all.map { "\(client.process) \($0.partition)" }
            }
            try #require(Set(active).count == active.count && Set(copies).count == copies.count)
        }
        converge(clients)
        #expect(described.groupState == "Stable" && clients.flatMap(\.tasks.active).count == 4)
        let expected = Dictionary(grouping: clients, by: \.process).mapValues {
            $0.flatMap(\.tasks.active).map(\.partition).sorted()
        }
        #expect(clients.allSatisfy { $0.endpoints == expected })

        for client in clients { client.leave() }
        #expect(fixture.shard.delete("g") == .none)
        fixture.settle()
        compact()
        #expect(
            fixture.log.isEmpty && fixture.shard.desk.metadataBytes == 0
                && fixture.shard.desk.consumerCount == 0)
        #expect(fixture.shard.desk.topologyBytes == 0)
    }

    @Test func `a standby becomes active in one step after the owner's session ends`() {
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        converge([a, b])
        #expect(b.tasks.standby == a.tasks.active && a.tasks.active.count == 2)
        for _ in 0..<2 {
            fixture.sleep(ms: 30_000)
            b.heartbeat()
        }
        #expect(b.tasks.active.count == 4 && b.tasks.standby.isEmpty && b.endpoints == ["b": [0, 1, 2, 3]])
    }

    @Test func `a member that does not revoke is removed, also after a failover`() throws {
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        for client in [a, b] { client.heartbeat() }
        a.heartbeat(losesResponse: true)
        try fixture.failOver()
        fixture.sleep(ms: 15_000)
        #expect(a.heartbeat(losesResponse: true).errorCode == 0)
        fixture.sleep(ms: 6000)
        #expect(described.members.map(\.memberId) == ["b"])
    }

    @Test func `an earlier epoch commits only tasks that the member has held since then`() throws {
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        let first = a.heartbeat().memberEpoch
        b.heartbeat()
        a.heartbeat()
        #expect(a.tasks.active.count == 2 && a.commit(3, epoch: first) == .none)
        converge([a, b])
        #expect(a.commit(3, epoch: a.epoch) == .staleMemberEpoch)
        b.leave()
        converge([a])
        try fixture.failOver()
        #expect(a.commit(0, epoch: first) == .none)
        #expect(a.commit(3, epoch: first) == .staleMemberEpoch)
        #expect(a.commit(3, epoch: a.epoch) == .none)
        #expect(b.commit(3, epoch: b.epoch) == .unknownMemberId)
    }

    @Test func `only an empty group changes its topology or type, and it keeps its offsets`() throws {
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        #expect(a.commit(0, epoch: -1) == .none)
        a.heartbeat()
        b.topology = [StreamsClient.part("0", ["wide"])]
        #expect(b.heartbeat().errorCode == ErrorCode.invalidRequest.rawValue)
        #expect(fixture.joined(fixture.join())?.errorCode == ErrorCode.inconsistentGroupProtocol.rawValue)
        a.leave()
        b.heartbeat()
        #expect(b.tasks.active.count == 6)
        try fixture.failOver()
        b.leave()
        #expect(fixture.joined(fixture.join())?.errorCode == 0)
        #expect(StreamsClient("c", fixture).heartbeat().errorCode == ErrorCode.groupIdNotFound.rawValue)
        try fixture.failOver()
        #expect(
            fixture.shard.list().map(\.groupType) == ["classic"]
                && fixture.shard.committed("g", "in", 0)?.offset == 7)
    }

    @Test func `internal topics follow their upstream topics, joins and fixed counts`() {
        let client = StreamsClient("a", fixture)
        client.topology = [
            StreamsClient.part(
                "0", [], repartitioned: [("derived", 0), ("loop", 0)], sinks: ["loop"], changelogs: ["store"]),
            StreamsClient.part("1", ["wide"], sinks: ["derived", "joined", "fixed"]),
            StreamsClient.part("2", ["in"], repartitioned: [("joined", 0)], joins: true),
            StreamsClient.part("3", [], repartitioned: [("fixed", 2)]),
        ]
        client.mayCreate = false
        #expect(client.heartbeat().status?.first?.statusDetail.contains("needs CREATE") == true)
        #expect(client.creations.isEmpty && described.groupState == "NotReady")
        client.mayCreate = true
        converge([client])
        let topics = client.creations.flatMap(\.topics)
        #expect(
            topics.map { "\($0.name) \($0.numPartitions)" } == [
                "derived 6", "loop 6", "store 6", "joined 4", "fixed 2",
            ])
        for (index, topic) in topics.enumerated() {
            fixture.makeTopic(topic.name, TopicID(high: 2, low: UInt64(index)), topic.numPartitions)
        }
        #expect(client.heartbeat().status?.isEmpty == true && client.tasks.active.count == 18)
    }

    @Test func `topics that do not fit get a status and no tasks`() {
        let cases: [(StreamsClient.Request.Subtopology, StreamsStatus.Code)] = [
            (StreamsClient.part("0", ["absent"], changelogs: ["new"]), .missingSourceTopics),
            (StreamsClient.part("0", ["in", "wide"], joins: true), .incorrectlyPartitionedTopics),
            (StreamsClient.part("0", ["wide"], changelogs: ["log"]), .incorrectlyPartitionedTopics),
            (
                StreamsClient.part("0", ["wide"], repartitioned: [("log", 0)], sinks: ["log"]),
                .incorrectlyPartitionedTopics
            ),
            (StreamsClient.part("0", [], repartitioned: [("huge", .max)]), .incorrectlyPartitionedTopics),
        ]
        for (part, code) in cases {
            let client = StreamsClient("a", fixture)
            client.topology = [part]
            let response = client.heartbeat()
            #expect(
                response.status?.map(\.statusCode) == [code.rawValue] && client.tasks.isEmpty
                    && client.creations.isEmpty)
            #expect(response.heartbeatIntervalMs == (code == .missingSourceTopics ? 5000 : 500))
            client.leave()
            let shown = fixture.shard.streams.describe("g", forOperator: true)
            #expect(!shown.problem.isEmpty && !shown.rebalances.contains { $0.cause.contains("absent") })
        }
    }

    @Test func `an invalid topology leaves nothing behind`() {
        var badIndex = StreamsClient.part("0", ["in"], joins: true)
        badIndex.copartitionGroups[0].sourceTopics = [-1]
        let topologies: [[StreamsClient.Request.Subtopology]] = [
            [badIndex], [StreamsClient.part("0", [])], [StreamsClient.part("0", ["a b"])],
            [StreamsClient.part("0", ["__consumer_offsets"])],
            [StreamsClient.part("0", [], repartitioned: [("r", 0)], sinks: ["r"])],
            [StreamsClient.part("0", ["in"]), StreamsClient.part("0", ["wide"])],
            [StreamsClient.part("0", ["in"]), StreamsClient.part("1", ["in"])],
            (0...1000).map { StreamsClient.part("\($0)", ["t\($0)"]) },
        ]
        for topology in topologies {
            let client = StreamsClient("a", fixture)
            client.topology = topology
            #expect(client.heartbeat().errorCode == ErrorCode.streamsInvalidTopology.rawValue)
        }
        #expect(fixture.log.isEmpty && fixture.shard.count == 0)
    }

    @Test func `tasks that a member may be starting are not given to another`() {
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        for client in [a, b] { client.heartbeat() }
        a.tasks.active.remove(TaskID(subtopology: "0", partition: 3))
        for client in [a, b] { client.heartbeat() }
        #expect(b.tasks.active.isEmpty)
    }

    @Test func `a repartition topic keeps its size when it is the only input`() {
        let client = StreamsClient("a", fixture)
        client.topology = [
            StreamsClient.part("0", ["wide"], sinks: ["log"]),
            StreamsClient.part("1", [], repartitioned: [("log", 0)]),
        ]
        #expect(client.heartbeat().status?.isEmpty == true && client.tasks.active.count == 10)
    }

    @Test func `many internal partitions are created in several requests`() {
        let client = StreamsClient("a", fixture)
        client.topology = [
            StreamsClient.part("0", [], repartitioned: [("r", 2000)], changelogs: (1...9).map { "c\($0)" })
        ]
        client.heartbeat()
        #expect(client.creations.map(\.topics.count) == [2])
    }

    @Test func `a removed member can still shut the application down`() {
        let client = StreamsClient("a", fixture)
        client.heartbeat()
        StreamsClient("gone", fixture).heartbeat {
            ($0.memberEpoch, $0.topology, $0.shutdownApplication) = (-1, nil, true)
        }
        #expect(client.heartbeat().status?.map(\.statusCode) == [4])
    }

    @Test func `full topology memory refuses only streams groups`() {
        fixture.shard.desk.topologyBytes = GroupDesk.topologyBytesMax
        #expect(
            StreamsClient("a", fixture).heartbeat().errorCode == ErrorCode.coordinatorNotAvailable.rawValue)
        #expect(fixture.shard.takeMembersRefused() && fixture.joined(fixture.join())?.errorCode == 0)
    }

    @Test func `restarted processes get their former tasks, in any order`() {
        fixture.shard.configure(GroupSettings())
        func run(_ processes: [String]) -> [TaskSet] {
            let clients = processes.enumerated().map { StreamsClient("m\($0)", process: $1, fixture) }
            converge(clients)
            fixture.sleep(ms: 3000)
            converge(clients)
            defer { for client in clients { client.leave() } }
            return clients.map(\.tasks)
        }
        let before = run(["p", "q"])
        #expect(before[0].active.count == 2 && run(["q", "p"]) == before.reversed())
    }

    @Test(arguments: [(4, 4), (3, 0)])
    func `former tasks are remembered only within the limit of the shard`(room: Int, remembered: Int) {
        let (desk, others) = (fixture.shard.desk, DepartedProcesses.shardTasksMax - room)
        desk.departedTaskCount = others
        let client = StreamsClient("a", process: "p", fixture)
        converge([client])
        client.leave()
        #expect(desk.departedTaskCount == others + remembered)
        converge([StreamsClient("b", process: "p", fixture)])
        #expect(desk.departedTaskCount == others)
    }

    @Test func `the first assignment waits for the initial delay`() {
        fixture.shard.configure(GroupSettings())
        let (a, b) = (StreamsClient("a", fixture), StreamsClient("b", fixture))
        for client in [a, b] {
            #expect(client.heartbeat().status?.map(\.statusCode) == [5] && client.tasks.isEmpty)
        }
        #expect(a.heartbeat().heartbeatIntervalMs >= 3000)
        fixture.sleep(ms: 3000)
        for client in [a, b] {
            #expect(client.heartbeat().status?.isEmpty == true && client.tasks.active.count == 2)
        }
    }
}
