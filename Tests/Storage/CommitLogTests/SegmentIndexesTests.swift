import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct SegmentIndexesTests {
    @Test(arguments: [true, false])
    func `an empty log allocates no index, also after a restart`(isClean: Bool) throws {
        let (disk, id) = (SimulatedDisk(), TopicPartition(topic: "t", partition: 0))
        let log = try Log.create(disk: disk, topicPartition: id, topicID: .zero, config: LogConfig(), now: 0)
        try log.makeDurable()
        #expect(log.active.indexes.allocatedCount == 0)
        try log.close()
        let (opened, _) = try Log.open(
            disk: disk, topicPartition: id, topicID: nil, config: LogConfig(),
            start: RecoveryStart(recoveryPoint: 0, clean: isClean), now: 0)
        #expect(opened.active.indexes.allocatedCount == 0)
    }

    @Test func `an unused index cannot be opened after its segment has closed`() {
        let disk = SimulatedDisk()
        let indexes = SegmentIndexes(directory: "t-0", baseOffset: 0, isNew: false)
        indexes.close(disk)
        #expect(throws: (any Error).self) { try indexes.offsets.open(disk) }
    }
}
