import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

struct ClassicGroupTests {
    /// Two members, assigned.
    private func makePair(_ fixture: Fixture) throws -> (a: String, b: String) {
        let a = try #require(fixture.joined(fixture.join())).memberId
        let second = fixture.join()
        #expect(fixture.isWaiting(second))
        let leader = try #require(fixture.joined(fixture.join(a)))
        let b = try #require(fixture.joined(second)).memberId
        #expect(leader.members.map(\.memberId) == [a, b])
        #expect(leader.generationId == 2)
        let waiting = fixture.sync(b, 2)
        #expect(fixture.isWaiting(waiting))
        #expect(fixture.synced(fixture.sync(a, 2, [a: [1], b: [2]]))?.assignment == [1])
        #expect(fixture.synced(waiting)?.assignment == [2])
        return (a, b)
    }

    @Test func `the leader shares out the work`() throws { _ = try makePair(Fixture()) }

    @Test func `a member that was not heard of loses its work to the others`() throws {
        let fixture = Fixture()
        let (a, b) = try makePair(fixture)
        fixture.sleep(ms: 6000)
        #expect(fixture.heartbeat(a, 2) == .none)
        fixture.sleep(ms: 5000)
        #expect(fixture.heartbeat(b, 2) == .unknownMemberId)
        #expect(fixture.heartbeat(a, 2) == .rebalanceInProgress)
        #expect(fixture.joined(fixture.join(a))?.members.map(\.memberId) == [a])
    }

    @Test func `who does not join again in time is out`() throws {
        let fixture = Fixture()
        let (a, b) = try makePair(fixture)
        let third = fixture.join()
        let again = fixture.join(a)
        #expect(fixture.isWaiting(third) && fixture.isWaiting(again))
        for _ in 0..<3 {
            fixture.sleep(ms: 3000)
            #expect(fixture.heartbeat(b, 2) == .rebalanceInProgress)
        }
        fixture.sleep(ms: 1500)
        #expect(fixture.joined(again)?.members.count == 2)
        #expect(fixture.joined(third)?.generationId == 3)
        #expect(fixture.heartbeat(b, 2) == .unknownMemberId)
    }

    @Test func `a new group waits for more, and longer while some come`() throws {
        let fixture = Fixture { $0.initialRebalanceDelayMs = 3000 }
        let first = fixture.join()
        fixture.sleep(ms: 2000)
        let second = fixture.join()
        fixture.sleep(ms: 2000)
        #expect(fixture.isWaiting(first) && fixture.isWaiting(second))
        fixture.sleep(ms: 2500)
        let (a, b) = (try #require(fixture.joined(first)?.memberId), try #require(fixture.joined(second)?.memberId))
        #expect(fixture.joined(first)?.members.count == 2)
        #expect(fixture.joined(second)?.generationId == 1)
        let rebalances = fixture.shard.rebalances(of: "g")
        #expect(rebalances.count == 1 && [a, b].allSatisfy { rebalances[0].cause.contains($0) }, "one rebalance, and who caused it")
    }

    @Test func `the next coordinator knows the members and what they got`() throws {
        let fixture = Fixture()
        let (a, b) = try makePair(fixture)
        try fixture.failOver()
        #expect(fixture.heartbeat(a, 2) == .none)
        #expect(fixture.synced(fixture.sync(b, 2))?.assignment == [2])
        fixture.sleep(ms: 11_000)
        #expect(fixture.shard.describe("g", version: 5).groupState == "Empty")
        try fixture.failOver()
        let next = try #require(fixture.joined(fixture.join()))
        #expect(next.generationId > 2, "generations go on")
    }

    @Test func `a static member that restarts disturbs nobody`() throws {
        let fixture = Fixture()
        let a = try #require(fixture.joined(fixture.join(version: 5, instance: "one"))).memberId
        _ = fixture.sync(a, 1, [a: [7]], instance: "one")
        let again = try #require(fixture.joined(fixture.join(version: 5, instance: "one")))
        #expect(again.generationId == 1)
        #expect(again.memberId != a)
        #expect(fixture.synced(fixture.sync(again.memberId, 1, instance: "one"))?.assignment == [7])
        #expect(fixture.synced(fixture.sync(a, 1, instance: "one"))?.errorCode == ErrorCode.fencedInstanceId.rawValue)
    }

    @Test func `an id that nobody uses is forgotten, and holds up nobody`() throws {
        let fixture = Fixture()
        let given = try #require(fixture.joined(fixture.join(version: 4)))
        #expect(given.errorCode == ErrorCode.memberIdRequired.rawValue)
        let other = fixture.join()
        #expect(fixture.isWaiting(other))
        fixture.sleep(ms: 10_001)
        #expect(fixture.joined(other)?.generationId == 1)
        #expect(fixture.joined(fixture.join(given.memberId, version: 4))?.errorCode == ErrorCode.unknownMemberId.rawValue)
    }

    @Test func `ten thousand members that are heard of cost few timers`() throws {
        let fixture = Fixture()
        var members: [String] = []
        for index in 0..<10_000 {
            var request = JoinGroupRequest()
            (request.groupId, request.protocolType, request.sessionTimeoutMs) = ("g\(index)", "consumer", 10_000)
            request.protocols = [JoinGroupRequest.JoinGroupRequestProtocol()]
            fixture.shard.join(request, Caller(id: UInt64(index), version: 3, clientID: "c", host: ""))
        }
        for case .join(let response) in fixture.shard.takeAnswers().map(\.message) { members.append(response.memberId) }
        #expect(members.count == 10_000)
        let clock = ContinuousClock()
        let took = clock.measure {
            for _ in 0..<10 {
                for (index, member) in members.enumerated() {
                    var request = HeartbeatRequest()
                    (request.groupId, request.memberId, request.generationId) = ("g\(index)", member, 1)
                    #expect(fixture.shard.heartbeat(request).errorCode == 0)
                }
            }
        }
        #expect(took < .seconds(10))
        #expect(fixture.shard.desk.deadlines.queuedCount <= 2 * fixture.shard.desk.deadlines.count + 65)
    }

    @Test func `who joins again and again leaves nothing behind`() throws {
        let fixture = Fixture()
        let a = try #require(fixture.joined(fixture.join())).memberId
        for _ in 0..<1000 { _ = fixture.join(a, rebalanceMs: .max) }
        #expect(fixture.shard.desk.deadlines.queuedCount < 200)
        #expect(fixture.shard.desk.metadataBytes < 100 + GroupDesk.groupBytes)
    }

    // MARK: - What hostile or careless clients do

    @Test func `a static member that nobody is to wait for does not keep the coordinator busy`() throws {
        let fixture = Fixture()
        let stays = try #require(fixture.joined(fixture.join(instance: "s", rebalanceMs: 0))).memberId
        let second = fixture.join()
        _ = fixture.join(stays, instance: "s", rebalanceMs: 0)
        let leaves = try #require(fixture.joined(second)).memberId
        _ = fixture.sync(stays, 2, instance: "s")
        _ = fixture.sync(leaves, 2)
        #expect(fixture.leave(leaves) == .none)
        fixture.sleep(ms: 100)
        #expect(fixture.joined(fixture.join(stays, instance: "s"))?.members.count == 1)
    }

    @Test func `what members say of themselves is counted once, whoever coordinates`() throws {
        let fixture = Fixture()
        _ = try makePair(fixture)
        for _ in 0..<3 { _ = fixture.join(metadata: [UInt8](repeating: 1, count: 1000)) }
        fixture.sleep(ms: 20_000)
        let counted = fixture.shard.desk.metadataBytes
        try fixture.failOver()
        #expect(fixture.shard.desk.metadataBytes <= counted)
        fixture.sleep(ms: 20_000)
        #expect(fixture.shard.desk.metadataBytes == GroupDesk.groupBytes + 1, "an empty group is left")
    }

    @Test func `a member knows a hundred protocols at most`() throws {
        let fixture = Fixture()
        #expect(fixture.joined(fixture.join(protocols: (0..<101).map(String.init)))?.errorCode == ErrorCode.inconsistentGroupProtocol.rawValue)
        #expect(fixture.joined(fixture.join(protocols: (0..<100).map(String.init)))?.errorCode == 0)
    }

    @Test func `a member that was written down twice stops nobody`() throws {
        var key = GroupMetadataKey()
        key.group = "g"
        var value = GroupMetadataValue()
        (value.generation, value.protocolType, value.protocol) = (3, "consumer", "range")
        var member = GroupMetadataValue.MemberMetadata()
        (member.memberId, member.sessionTimeout) = ("m", 10_000)
        value.members = [member, member]
        let fixture = Fixture()
        try fixture.shard.replay(CoordinatorRecord(GroupMetadataKey.recordType, key, value, version: 3))
        #expect(fixture.heartbeat("m", 3) == .none)
    }
}
