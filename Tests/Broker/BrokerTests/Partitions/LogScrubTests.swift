import CommitLog
import Metadata
import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import LogMaintenance
@testable import Partitions
@testable import Replicas

struct LogScrubTests {
    let disk = SimulatedDisk()

    private func makePartition(_ number: Int32) throws -> Partition {
        let topic = TopicID(high: 1, low: 1)
        let id = TopicPartition(topic: "t", partition: number)
        let log = try Log.create(disk: disk, topicPartition: id, topicID: topic, config: LogConfig(), now: 0)
        let partition = Partition(id: id, topicID: topic, disk: BrokerDisk(disk: disk, directoryID: .zero), log: log, writeCaching: true)
        _ = partition.become(PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1), on: 1)
        var batch = makeBatch(["a"])
        try batch.withUnsafeMutableBytes { bytes in
            var items = [AppendItem(bytes: bytes, header: try BatchHeader(bytes.bytes))]
            #expect(partition.append(&items, awaits: false, loop: LoopID(0), now: 0).failure == nil)
        }
        return partition
    }

    @Test func `a sector that cannot be read is a loss, and no failure of the log directory`() throws {
        let scrub = LogScrub([try makePartition(0), try makePartition(1)])
        disk.fail(.read, with: .io(5))
        while scrub.step() {}
        #expect(scrub.phase == .done)
        #expect(scrub.lost == 1)
        #expect(scrub.failure == nil)
        #expect(disk.count(.read) > 1, "the other partition was read, too")
    }

    @Test func `a scan continues at its position, which a reported corruption does not move`() throws {
        let partitions = try (0..<3).map(makePartition)
        for path in disk.paths where path.hasSuffix(".log") { disk.corrupt(path, at: try #require(disk.bytes(of: path)).count - 1) }
        let scrub = LogScrub(partitions, from: (partitions[1].id, 1))
        scrub.begin(with: partitions[0], from: 0)
        while scrub.step() {}
        #expect(scrub.partition === partitions[0] && scrub.position?.partition == partitions[1].id)
        scrub.giveUp()
        while scrub.step() {}
        #expect(scrub.partition === partitions[2] && scrub.position?.partition == partitions[2].id)
        scrub.giveUp()
        while scrub.step() {}
        #expect(scrub.phase == .done && scrub.position == nil)
    }

    @Test func `a batch that has rotted is asked for`() throws {
        let partition = try makePartition(0)
        let path = try #require(disk.paths.first { $0.hasSuffix(".log") })
        disk.corrupt(path, at: try #require(disk.bytes(of: path)).count - 1)
        let scrub = LogScrub([partition])
        while scrub.step() {}
        #expect(scrub.phase == .damaged)
        #expect(scrub.partition === partition)
        #expect(scrub.damage?.offset == 0)
    }
}
