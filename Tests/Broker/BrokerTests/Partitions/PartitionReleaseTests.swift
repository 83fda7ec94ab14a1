import CommitLog
import Metadata
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct PartitionReleaseTests {
    /// A leader whose record waits for the disk.
    private func makePartition() throws -> (Partition, Log, BrokerDisk) {
        let disk = SimulatedDisk()
        let topic = TopicID(high: 1, low: 1)
        let id = TopicPartition(topic: "t", partition: 0)
        let log = try Log.create(disk: disk, topicPartition: id, topicID: topic, config: LogConfig(), now: 0)
        let brokerDisk = BrokerDisk(disk: disk, directoryID: .zero)
        let partition = Partition(id: id, topicID: topic, disk: brokerDisk, log: log, writeCaching: false)
        _ = partition.become(PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1), on: 1)
        #expect(append(to: partition) == .none)
        return (partition, log, brokerDisk)
    }

    private func append(to partition: Partition) -> ErrorCode {
        var batch = makeBatch(["a"])
        return batch.withUnsafeMutableBytes { bytes in
            var items = [AppendItem(bytes: bytes, header: try! BatchHeader(bytes.bytes))]
            return partition.append(&items, awaits: true, loop: LoopID(0), now: 0).failure?.code ?? .none
        }
    }

    @Test func `who goes on with a log knows that all of it is durable`() throws {
        let (partition, log, disk) = try makePartition()
        #expect(partition.highWatermark == 0)
        let released = try #require(partition.release("it moves"))
        try log.makeDurable()
        let next = Partition(taking: released, log: log, of: partition, on: disk, writeCaching: false)
        #expect(next.highWatermark == 1)
    }

    @Test func `the journal keeps what it has while the log is on its way`() throws {
        let (partition, _, _) = try makePartition()
        let mark = partition.mark
        #expect(!partition.isInFiles(upTo: mark))
        _ = partition.release("it moves")
        #expect(!partition.isInFiles(upTo: mark))
        partition.hasLeft()
        #expect(partition.isInFiles(upTo: mark))
    }

    @Test func `before it leaves nobody writes, and what was written is committed`() throws {
        let (partition, _, _) = try makePartition()
        #expect(!partition.close(), "a record waits for the disk")
        #expect(append(to: partition) == .notLeaderOrFollower)
        partition.reopen()
        #expect(append(to: partition) == .none)
    }
}
