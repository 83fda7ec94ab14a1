import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

/// Anybody can commit offsets in the name of any group: what they take in memory has a bound.
struct OffsetMemoryTests {
    private let fixture = Fixture { $0.offsetsBytesMax = 1 << 20 }

    init() { fixture.makeTopic("orders", TopicID(high: 1, low: 1), 100) }

    private func commit(_ group: String, _ partition: Int32 = 0, metadata: Int = 0) -> ErrorCode {
        var part = OffsetCommitRequest.OffsetCommitRequestPartition()
        (part.partitionIndex, part.committedOffset, part.committedMetadata) = (partition, 1, String(repeating: "x", count: metadata))
        var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
        (topic.name, topic.partitions) = ("orders", [part])
        var request = OffsetCommitRequest()
        (request.groupId, request.topics) = (group, [topic])
        defer { fixture.settle() }
        return ErrorCode(rawValue: fixture.shard.commit(request, version: 8).topics[0].partitions[0].errorCode)!
    }

    @Test func `new offsets are refused when memory is full, and old ones go on`() throws {
        #expect(commit("old") == ErrorCode.none)
        var groups = 0
        while commit("g\(groups)", metadata: 4000) == ErrorCode.none { groups += 1 }
        #expect((100..<300).contains(groups))
        #expect(fixture.shard.takeOffsetsRefused())
        #expect(commit("new") == .coordinatorNotAvailable)
        #expect(commit("old", 1) == ErrorCode.none)
        #expect(commit("old") == ErrorCode.none)
        #expect(commit("g0", metadata: 4000) == ErrorCode.none)
        for group in 0..<10 { #expect(fixture.shard.delete("g\(group)") == .none) }
        #expect(commit("new") == ErrorCode.none)
    }

    @Test func `what is counted goes with the offsets, and with the shard`() throws {
        #expect(commit("a", metadata: 100) == ErrorCode.none)
        let one = fixture.memory.bytes
        #expect(one > 100)
        #expect(commit("a", metadata: 100) == ErrorCode.none)
        #expect(fixture.memory.bytes == one)
        #expect(commit("b", 7) == ErrorCode.none)
        try fixture.failOver()
        #expect(fixture.memory.bytes > one)
        #expect(fixture.shard.delete("b") == .none)
        #expect(fixture.memory.bytes == one)
        #expect(fixture.shard.delete("a") == .none)
        #expect(fixture.memory.bytes == 0)
    }

    @Test func `offsets of open transactions count, until they end`() {
        var store = OffsetStore(fixture.memory)
        let place = OffsetPlace(group: "g", topic: "orders", partition: 0)
        let offset = CommittedOffset(offset: 1, leaderEpoch: 0, metadata: "note", committedAt: 0, expiresAt: nil, topicID: .zero)
        store.store(offset, at: place, by: .init(id: 7, epoch: 0))
        store.store(offset, at: place, by: .init(id: 7, epoch: 0))
        // A transaction more is more, though the group has that place.
        let rooms = [7, 8].map { store.hasRoom(for: 4, at: place, by: .init(id: $0, epoch: 0), in: 0) }
        #expect(rooms == [true, false])
        store.store(offset, at: place, by: .init(id: 8, epoch: 0))
        let open = fixture.memory.bytes
        #expect(store.end(of: 7, isCommit: false) == [])
        #expect(fixture.memory.bytes == open / 2)
        #expect(store.end(of: 8, isCommit: true) == ["g"])
        store.store(offset, at: place, by: .init(id: 9, epoch: 0))
        store.forget(place)
        #expect(fixture.memory.bytes == 0)
    }
}
