import CommitLog
import Metadata
import Records
import SimulatedDisk
import Synchronization
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct StalledWriteTests {
    /// What is written has room, and its indexes have none: nobody who waits for the sync is to hear of that.
    @Test func `a checkpoint for which there is no room is a plain sync`() throws {
        let disk = SimulatedDisk()
        let topic = TopicID(high: 1, low: 1)
        let id = TopicPartition(topic: "t", partition: 0)
        let log = try Log.create(disk: disk, topicPartition: id, topicID: topic, config: LogConfig(), now: 0)
        let partition = Partition(
            id: id, topicID: topic, disk: BrokerDisk(disk: disk, directoryID: .zero), log: log, writeCaching: true)
        _ = partition.become(PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1), on: 1)
        var batch = makeBatch(["a"])
        try batch.withUnsafeMutableBytes { bytes in
            var items = [AppendItem(bytes: bytes, header: try BatchHeader(bytes.bytes))]
            #expect(partition.append(&items, awaits: false, loop: LoopID(0), now: 0).failure == nil)
        }
        disk.limitSpace(to: 0)
        #expect(try partition.requestSync(loop: LoopID(0), checkpoint: true) != nil)
    }

    /// The reader's part is played while the disk is busy with the write, on the writer's own thread: a lock that both need would
    /// never be free.
    @Test func `a write that the disk holds up holds up no reader`() throws {
        let disk = WatchedDisk()
        let topic = TopicID(high: 1, low: 1)
        let id = TopicPartition(topic: "t", partition: 0)
        let log = try Log.create(disk: disk, topicPartition: id, topicID: topic, config: LogConfig(), now: 0)
        let partition = Partition(
            id: id, topicID: topic, disk: BrokerDisk(disk: disk, directoryID: .zero), log: log, writeCaching: true)
        _ = partition.become(
            PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1), on: 1)
        func append(_ value: String) throws {
            var batch = makeBatch([value])
            try batch.withUnsafeMutableBytes { bytes in
                var items = [AppendItem(bytes: bytes, header: try BatchHeader(bytes.bytes))]
                #expect(partition.append(&items, awaits: false, loop: LoopID(0), now: 0).failure == nil)
            }
        }
        try append("first")
        let reads = Atomic(0)
        disk.watch { _ in
            let read = partition.read(
                from: 0, maxBytes: 1 << 20, minOneBatch: true, isolation: .readUncommitted, currentEpoch: .unknown,
                lastFetchedEpoch: 0)
            let isThere = read.error == .none && read.highWatermark == 1 && (read.slice?.byteCount ?? 0) > 0
            let bounds = try? partition.bounds(currentEpoch: .unknown)
            let end = try? partition.endOffset(of: 0, currentEpoch: .unknown)
            if isThere, bounds?.highWatermark == 1, bounds?.startEpoch == 0, end?.offset == 1, partition.await(by: LoopID(1)) == 1 {
                reads.wrappingAdd(1, ordering: .relaxed)
            }
        }
        try append("second")
        disk.watch(nil)
        #expect(reads.load(ordering: .relaxed) >= 1)
        #expect(partition.highWatermark == 2)
    }
}
