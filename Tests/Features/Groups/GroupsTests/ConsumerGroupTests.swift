import Coordinators
import Messages
import Metadata
import TestSeeds
import Testing
import Vocabulary
import Wire

@testable import Groups

/// Groups that the broker assigns: rules one by one, then members by the dozen that come, go, and let go late.
struct ConsumerGroupTests {
    private let topic = TopicID(high: 1, low: 1)

    private func fixture(_ partitions: Int32 = 4, _ change: (inout GroupSettings) -> Void = { _ in }) -> Fixture {
        let fixture = Fixture {
            $0.consumer.assignmentIntervalMs = 0
            change(&$0)
        }
        fixture.makeTopic("t", topic, partitions)
        return fixture
    }

    /// A client that does as it is told: it lets go, and says so.
    private struct Client {
        let id: String
        var epoch: Int32 = 0
        var owned: Set<Int32> = []
        var hasNews = false
        /// What it reads; set anew when it changes its mind.
        var topics: [String]? = ["t"]
    }

    @discardableResult
    private func beat(_ client: inout Client, _ fixture: Fixture) -> ConsumerGroupHeartbeatResponse {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = ("g", client.id, client.epoch)
        if client.epoch == 0 { (request.rebalanceTimeoutMs, request.subscribedTopicNames, client.owned) = (10_000, client.topics ?? ["t"], []) }
        if client.epoch > 0 { request.subscribedTopicNames = client.topics }
        client.topics = nil
        if client.epoch == 0 || client.hasNews { request.topicPartitions = client.owned.isEmpty ? [] : [wire(client.owned)] }
        client.hasNews = false
        let answer = fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
        fixture.settle()
        if answer.errorCode != 0 {
            (client.epoch, client.owned) = (0, [])
        } else {
            client.epoch = answer.memberEpoch
            if let given = answer.assignment { (client.owned, client.hasNews) = (Set(given.topicPartitions.flatMap(\.partitions)), true) }
        }
        return answer
    }

    private func wire(_ partitions: Set<Int32>) -> ConsumerGroupHeartbeatRequest.TopicPartitions {
        var one = ConsumerGroupHeartbeatRequest.TopicPartitions()
        (one.topicId, one.partitions) = (topic, partitions.sorted())
        return one
    }

    @Test func `who was not heard of loses its partitions`() {
        let fixture = fixture { $0.consumer.sessionTimeoutMs = 6000 }
        var (a, b) = (Client(id: "a"), Client(id: "b"))
        beat(&a, fixture)
        beat(&b, fixture)
        for _ in 0..<3 { beat(&a, fixture); beat(&b, fixture) }
        #expect(a.owned.count == 2 && b.owned.count == 2)
        for _ in 0..<4 {
            fixture.sleep(ms: 2000)
            beat(&a, fixture)
        }
        #expect(a.owned.count == 4)
        #expect(beat(&b, fixture).errorCode == ErrorCode.unknownMemberId.rawValue)
        #expect(fixture.shard.rebalances(of: "g").contains { $0.cause.contains("sent no heartbeat") })
    }

    @Test func `who does not let go in time is out`() {
        let fixture = fixture()
        var (a, b) = (Client(id: "a"), Client(id: "b"))
        beat(&a, fixture)
        beat(&b, fixture)
        beat(&a, fixture)  // It is told to let go, and never says that it did.
        for _ in 0..<4 {
            fixture.sleep(ms: 3000)
            a.hasNews = false
            if beat(&a, fixture).errorCode != 0 { break }
            #expect(b.owned.isEmpty)
        }
        beat(&b, fixture)
        #expect(b.owned.count == 4)
    }

    @Test func `a static member that comes back has what it had`() {
        let fixture = fixture()
        func beat(_ id: String, epoch: Int32) -> ConsumerGroupHeartbeatResponse {
            var request = ConsumerGroupHeartbeatRequest()
            (request.groupId, request.memberId, request.instanceId, request.memberEpoch) = ("g", id, "i", epoch)
            if epoch == 0 { (request.rebalanceTimeoutMs, request.subscribedTopicNames, request.topicPartitions) = (10_000, ["t"], []) }
            return fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
        }
        let first = beat("one", epoch: 0)
        #expect(beat("two", epoch: 0).errorCode == ErrorCode.unreleasedInstanceId.rawValue)
        #expect(beat("one", epoch: -2).memberEpoch == -2)
        let again = beat("two", epoch: 0)
        #expect(again.errorCode == 0 && again.memberEpoch == first.memberEpoch, "the others need not notice")
        #expect(again.assignment?.topicPartitions.first?.partitions == [0, 1, 2, 3])
        #expect(beat("one", epoch: first.memberEpoch).errorCode == ErrorCode.fencedInstanceId.rawValue)
    }

    @Test func `assignments are not made more often than is good`() {
        let fixture = fixture { $0.consumer.assignmentIntervalMs = 1000 }
        var (a, b) = (Client(id: "a"), Client(id: "b"))
        beat(&a, fixture)
        beat(&b, fixture)
        beat(&a, fixture)
        #expect(a.owned.count == 4)
        fixture.clockOffset = -3_600_000
        fixture.sleep(ms: 1001)
        for _ in 0..<3 { beat(&a, fixture); beat(&b, fixture) }
        #expect(a.owned.count == 2 && b.owned.count == 2)
    }

    @Test func `heartbeats are frequent while there are few members, or partitions change hands`() {
        let fixture = fixture(200)
        var clients = (0..<100).map { Client(id: "m\($0)") }
        #expect(beat(&clients[0], fixture).heartbeatIntervalMs == 500)
        for _ in 0..<4 { for index in 0..<100 { beat(&clients[index], fixture) } }
        #expect(beat(&clients[0], fixture).heartbeatIntervalMs == 2000)
        // It waits for what another one has still.
        var first = Client(id: "a")
        #expect(beat(&first, fixture).heartbeatIntervalMs == 500)
    }

    /// Their clients would take a refused commit for the loss of all partitions.
    @Test(arguments: [("stream", true, false), ("stream", false, false), ("custom", true, false), ("custom", false, true), ("cooperative-sticky", true, true)])
    func `a group that needs its own assignor is not converted`(assignor: String, hasUserData: Bool, isConverted: Bool) throws {
        let fixture = fixture()
        var (subscription, assignment) = (ConsumerProtocolSubscription(), ConsumerProtocolAssignment())
        (subscription.topics, assignment.userData) = (["t"], hasUserData ? [1] : nil)
        let join = fixture.join(protocols: [assignor], metadata: [0, 0] + subscription.encoded(version: 0))
        let member = try #require(fixture.joined(join))
        let bytes = [0, 0] + assignment.encoded(version: 0)
        _ = fixture.sync(member.memberId, member.generationId, [member.memberId: bytes])
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.rebalanceTimeoutMs) = ("g", "newer", 10_000)
        (request.subscribedTopicNames, request.topicPartitions) = (["t"], [])
        let response = fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
        #expect(response.errorCode == (isConverted ? 0 : ErrorCode.groupIdNotFound.rawValue))
        if !isConverted { #expect(fixture.synced(fixture.sync(member.memberId, member.generationId))?.assignment == bytes) }
    }

    @Test func `classic members go on when the last one of the newer protocol leaves`() throws {
        let fixture = fixture()
        var subscription = ConsumerProtocolSubscription()
        subscription.topics = ["t"]
        let metadata = [0, 0] + subscription.encoded(version: 0)
        var newer = Client(id: "newer")
        beat(&newer, fixture)
        let classic = try #require(fixture.joined(fixture.join(metadata: metadata)))
        #expect(classic.errorCode == 0)
        _ = fixture.sync(classic.memberId, classic.generationId)
        var leaving = ConsumerGroupHeartbeatRequest()
        (leaving.groupId, leaving.memberId, leaving.memberEpoch) = ("g", "newer", -1)
        #expect(fixture.shard.heartbeat(leaving, Caller(id: 0, version: 1, clientID: "c", host: "/h")).errorCode == 0)
        fixture.settle()
        var part = OffsetCommitRequest.OffsetCommitRequestPartition()
        (part.partitionIndex, part.committedOffset) = (0, 5)
        var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
        (topic.name, topic.partitions) = ("t", [part])
        var commit = OffsetCommitRequest()
        (commit.groupId, commit.memberId, commit.generationIdOrMemberEpoch, commit.topics) = ("g", classic.memberId, classic.generationId, [topic])
        #expect(fixture.shard.commit(commit, version: 8).topics[0].partitions[0].errorCode == 0)
        #expect(fixture.heartbeat(classic.memberId, classic.generationId) == .rebalanceInProgress)
    }

    /// Each has followed the changes of the group as far as it was told.
    @Test func `classic members of different epochs go on after that, until they have joined again`() throws {
        let fixture = fixture()
        var subscription = ConsumerProtocolSubscription()
        subscription.topics = ["t"]
        let metadata = [0, 0] + subscription.encoded(version: 0)
        var newer = Client(id: "newer")
        beat(&newer, fixture)
        let members = try (0..<2).map { _ in try #require(fixture.joined(fixture.join(metadata: metadata))) }
        #expect(members[0].generationId < members[1].generationId)
        for member in members { _ = fixture.sync(member.memberId, member.generationId) }
        var leaving = ConsumerGroupHeartbeatRequest()
        (leaving.groupId, leaving.memberId, leaving.memberEpoch) = ("g", "newer", -1)
        _ = fixture.shard.heartbeat(leaving, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
        for member in members { #expect(fixture.heartbeat(member.memberId, member.generationId) == .rebalanceInProgress) }
        let again = members.map { fixture.join($0.memberId, metadata: metadata) }
        let generation = try #require(fixture.joined(again[0])).generationId
        #expect(generation > members[1].generationId)
        for member in members { #expect(fixture.heartbeat(member.memberId, member.generationId) == .illegalGeneration) }
    }

    @Test func `a pattern takes topics that come later`() {
        let fixture = fixture()
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.subscribedTopicRegex) = ("g", "a", "t|later.*")
        (request.rebalanceTimeoutMs, request.topicPartitions) = (10_000, [])
        let caller = Caller(id: 0, version: 1, clientID: "c", host: "/h")
        var epoch = fixture.shard.heartbeat(request, caller).memberEpoch
        func given() -> Int {
            var next = ConsumerGroupHeartbeatRequest()
            (next.groupId, next.memberId, next.memberEpoch) = ("g", "a", epoch)
            let answer = fixture.shard.heartbeat(next, caller)
            epoch = answer.memberEpoch
            return answer.assignment?.topicPartitions.reduce(0) { $0 + $1.partitions.count } ?? -1
        }
        fixture.sleep(ms: 1)
        #expect(given() == 4)
        fixture.makeTopic("later-1", TopicID(high: 1, low: 2), 3)
        fixture.sleep(ms: 1500)
        #expect(given() == 7)
    }

    /// Dozens of lives: coordinators change, members come, go silently or in order, and are slow. Nobody ever has what another has.
    @Test(arguments: someSeeds(of: 1...40)) func `no partition has two readers, and in the end each has one`(seed: UInt64) throws {
        var chance = SeededGenerator(seed: seed)
        let fixture = fixture(7) { $0.consumer.sessionTimeoutMs = 5000 }
        var clients: [Client] = []
        var lives = 0
        for round in 0..<400 {
            let isCalm = round > 340
            fixture.sleep(ms: Int64.random(in: 50...400, using: &chance))
            switch Int.random(in: 0..<20, using: &chance) {
            case 0 where !isCalm && clients.count < 6:
                lives += 1
                clients.append(Client(id: "m\(lives)"))
            case 1 where !isCalm && !clients.isEmpty:
                clients.remove(at: Int.random(in: 0..<clients.count, using: &chance))  // Killed.
            case 2 where !isCalm: try fixture.failOver()
            case 3 where !isCalm && !clients.isEmpty:
                var request = ConsumerGroupHeartbeatRequest()
                (request.groupId, request.memberId, request.memberEpoch) = ("g", clients.removeLast().id, -1)
                _ = fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
                fixture.settle()
            default: break
            }
            // One changes its mind, and back, while it may still hold what it was told to let go of.
            if !clients.isEmpty, Int.random(in: 0..<15, using: &chance) == 0 || round == 341 {
                let index = Int.random(in: 0..<clients.count, using: &chance)
                if isCalm { for index in clients.indices { clients[index].topics = ["t"] } } else { clients[index].topics = [["t"], ["other"], ["other", "t"]].randomElement(using: &chance) }
            }
            if clients.isEmpty { clients.append(Client(id: "z\(round)")) }
            for index in clients.indices where isCalm || (Int.random(in: 0..<2, using: &chance) == 0) { beat(&clients[index], fixture) }
            var seen: Set<Int32> = []
            for client in clients {
                #expect(seen.isDisjoint(with: client.owned), "\(client.id) has what another has, round \(round)")
                seen.formUnion(client.owned)
            }
        }
        let all = clients.reduce(into: Set<Int32>()) { $0.formUnion($1.owned) }
        #expect(all == Set(0..<7))
    }
}
