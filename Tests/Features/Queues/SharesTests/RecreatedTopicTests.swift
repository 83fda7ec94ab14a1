import Coordinators
import Messages
import Metadata
import Shares
import Testing
import Vocabulary

/// The group `g` has queues of the topic `t`.
struct RecreatedTopicTests {
    private var shard: ShareStateShard = makeShard(ClusterImage())
    private var log: [CoordinatorRecord] = []

    init() {
        create("t")
        #expect(starts(in: "t") == [-1, -1])
    }

    private static func makeShard(_ image: ClusterImage) -> ShareStateShard {
        let now = Moment(instant: Instant(nanoseconds: 0), timestamp: 0)
        return ShareStateShard(MemoryAccount(), image: image, now: now, seed: 1)
    }

    private mutating func reload() throws {
        log += shard.takeRecords()
        shard = Self.makeShard(shard.image)
        for record in log { try shard.replay(record) }
        #expect(!shard.prepare())
    }

    private func id(_ name: String) -> TopicID { shard.image.topic(named: name)!.id }

    private func apply(_ record: MetadataRecord) {
        let offset = Offset(shard.image.lastOffset.value + 1)
        shard.image.replay(record, at: offset)
    }

    private func create(_ name: String) {
        let id = TopicID(high: 1, low: UInt64(shard.image.lastOffset.value + 1))
        let state = PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1)
        apply(.topicCreated(id, name: name, at: 0))
        for index: Int32 in 0..<2 {
            apply(.partitionCreated(TopicIDPartition(topic: id, partition: index), state))
        }
    }

    /// Creates the missing queues, as a heartbeat does. -1 leaves the start to `share.auto.offset.reset`.
    private func starts(in name: String, of group: String = "g") -> [Int64] {
        var (request, topic) = (AlterShareStateRequest(), AlterShareStateRequest.Topic())
        (topic.topicId, topic.partitionCount) = (id(name), 2)
        (request.groupId, request.topics) = (group, [topic])
        #expect(shard.alter(request).errorCode == 0)
        return (0..<2).map {
            var (read, bytesLeft) = (ReadShareStateRequest.Queue(), 1000)
            (read.groupId, read.topicId, read.partition) = (group, id(name), Int32($0))
            let result = shard.read(read, bytesLeft: &bytesLeft)
            #expect(result.errorCode == 0)
            return result.nextOffset
        }
    }

    @Test(arguments: [false, true], [false, true])
    mutating func `a re-created topic starts at 0 for the groups that read it`(
        isReloaded: Bool, isSwept: Bool
    ) throws {
        apply(.topicDeleted(id("t")))
        if isSwept {
            shard.advance()
            #expect(shard.groupIDs.isEmpty)
        }
        ["t", "other"].forEach(create)
        if isReloaded { try reload() }
        #expect(starts(in: "other") == [-1, -1])
        #expect(starts(in: "t", of: "other") == [-1, -1])
        #expect(starts(in: "t") == [0, 0])
    }

    @Test mutating func `a queue of an earlier release gets its topic's name`() throws {
        let key = ShareQueueKey(groupId: "old", topicId: id("t"), partition: 0)
        log = [CoordinatorRecord(ShareQueueKey.recordType, key, ShareQueueValue())]
        try reload()
        apply(.topicDeleted(id("t")))
        create("t")
        try reload()
        #expect(starts(in: "t", of: "old") == [0, 0])
    }

    @Test(arguments: [false, true])
    mutating func `a restored cluster notices a re-created topic`(isDeletedBefore: Bool) throws {
        let key = ShareQueueKey(groupId: "restored", topicId: id("t"), partition: 0)
        let header = ShareQueueValue(metadataOffset: 1000, topicName: "t")
        log = [CoordinatorRecord(ShareQueueKey.recordType, key, header)]
        if !isDeletedBefore { try reload() }
        apply(.topicDeleted(id("t")))
        try reload()
        shard.advance()
        #expect(isDeletedBefore || shard.groupIDs.isEmpty)
        create("t")
        #expect(starts(in: "t", of: "restored") == [0, 0])
    }

    @Test(arguments: [false, true])
    mutating func `deleting a group or its offsets forgets the former topic`(deletesGroup: Bool) throws {
        apply(.topicDeleted(id("t")))
        create("t")
        var request = AlterShareStateRequest()
        (request.groupId, request.deletesGroup) = ("g", deletesGroup)
        if !deletesGroup { request.deletedTopics = [id("t")] }
        #expect(shard.alter(request).errorCode == 0)
        try reload()
        #expect(starts(in: "t") == [-1, -1])
    }
}
