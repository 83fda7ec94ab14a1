import Coordinators
import Messages
import Metadata
import Testing
import Vocabulary

@testable import Groups

private let day: Int64 = 86_400_000
private let ordersID = TopicID(high: 1, low: 1)

extension Fixture {
    fileprivate static func withOrders(retentionMs: Int64? = nil) -> Fixture {
        let fixture = Fixture { $0.offsetsRetentionMs = retentionMs }
        fixture.makeTopic("orders", ordersID, 2)
        return fixture
    }

    fileprivate func commit(_ offset: Int64, for group: String, retentionMs: Int64 = -1) {
        let topic = OffsetCommitRequest.OffsetCommitRequestTopic(
            name: "orders", partitions: [.init(committedOffset: offset)])
        var request = OffsetCommitRequest(groupId: group, topics: [topic])
        request.retentionTimeMs = retentionMs
        #expect(shard.commit(request, version: 4).topics[0].partitions[0].errorCode == 0)
        settle()
    }

    fileprivate func logStarts(at offset: Offset) {
        shard.expireOffsets(below: [TopicIDPartition(topic: ordersID, partition: 0): offset])
        sleep(ms: 1)
    }

    fileprivate func position(of group: String) -> Int64? { shard.committed(group, "orders", 0)?.offset }

    fileprivate var groupsWithLag: Set<String> {
        Set((shard.committedPositions(atMost: 99) + shard.uncommittedPositions(atMost: 99)).map(\.group))
    }
}

struct OffsetRetentionTests {
    private let fixture = Fixture.withOrders()

    @Test func `a position stays until its log is known to start after it`() throws {
        for offset: Int64 in [4, 5, 500] { fixture.commit(offset, for: "at-\(offset)") }
        fixture.sleep(ms: 30 * day)
        #expect(fixture.shard.takeRetainedOffsets() == [TopicPartition(topic: "orders", partition: 0): 4])
        #expect(fixture.position(of: "at-4") == 4)
        fixture.logStarts(at: 5)
        #expect(fixture.shard.takeExpiredOffsets().map(\.group) == ["at-4"])
        try fixture.failOver()
        #expect(["at-4", "at-5", "at-500"].map(fixture.position) == [nil, 5, 500])
    }

    @Test func `a position before the log's start stays for a week`() {
        fixture.commit(4, for: "g")
        fixture.sleep(ms: 7 * day - 10)
        fixture.logStarts(at: 5)
        #expect(fixture.position(of: "g") == 4)
    }

    @Test func `a negative offset is no position, and expires after a week`() {
        fixture.commit(-1, for: "g")
        fixture.sleep(ms: 8 * day)
        #expect(fixture.position(of: "g") == nil)
    }

    @Test func `a retention that the operator or the client chose decides alone`() {
        let chosen = Fixture.withOrders(retentionMs: 10 * day)
        chosen.commit(4, for: "g")
        fixture.commit(4, for: "g", retentionMs: 10 * day)
        for each in [chosen, fixture] {
            each.sleep(ms: 9 * day)
            each.logStarts(at: 5)
            #expect(each.position(of: "g") == 4 && each.shard.evictableOffsets().isEmpty)
            each.sleep(ms: 2 * day)
            #expect(each.position(of: "g") == nil)
        }
    }

    @Test func `only a position that was unused for a week has no lag, and can be evicted`() {
        fixture.commit(1, for: "abandoned")
        fixture.commit(1, for: "returning")
        fixture.sleep(ms: 2 * day)
        fixture.commit(1, for: "stopped")
        fixture.sleep(ms: 6 * day)
        #expect(fixture.groupsWithLag == ["stopped"])
        let evictable: [AbandonedOffsets] = fixture.shard.evictableOffsets()
        #expect(evictable.map(\.group) == ["abandoned", "returning"])
        fixture.commit(2, for: "returning")
        #expect(fixture.groupsWithLag == ["stopped", "returning"])
        let bytes: Int = fixture.memory.bytes
        #expect(evictable.flatMap(fixture.shard.evict).map(\.group) == ["abandoned"])
        #expect(fixture.memory.bytes == bytes - evictable[0].byteCount)
    }

    @Test func `an abandoned group keeps only its offsets, and can return`() throws {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.rebalanceTimeoutMs) = ("g", "m", 10_000)
        (request.subscribedTopicNames, request.topicPartitions) = (["orders"], [])
        let caller = Caller(id: 1, version: 1, clientID: "c", host: "/127.0.0.1")
        fixture.commit(3, for: "g")
        #expect(fixture.shard.heartbeat(request, caller).errorCode == 0)
        fixture.sleep(ms: 6 * day)
        #expect(fixture.shard.consumerGroup("g") != nil)
        fixture.sleep(ms: 2 * day)
        try fixture.failOver()
        #expect(fixture.shard.consumerGroup("g") == nil && fixture.groupsWithLag.isEmpty)
        #expect(fixture.shard.heartbeat(request, caller).errorCode == 0)
        #expect(fixture.position(of: "g") == 3 && fixture.groupsWithLag == ["g"])
    }
}
