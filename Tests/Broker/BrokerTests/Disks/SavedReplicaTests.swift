import CommitLog
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

/// Partition t-0 has five records of epoch 0, and stands for the new copy. The saved directory is past its retention.
struct SavedReplicaTests {
    private let harness: BrokerHarness
    private let key: TopicIDPartition
    private let name: String
    private var disk: SimulatedDisk { harness.disks[0] }

    init() throws {
        harness = try BrokerHarness { ($0.diskMinFreeBytes, $0.diskThrottleFreeBytes) = (1000, 1000) }
        key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        name = "t-0.0.\(harness.now.timestamp.milliseconds - 8 * 86_400_000)-truncated"
        #expect(try harness.produce(5, to: "t").errorCode == 0)
    }

    private func segment(_ base: Int) -> String { "\(name)/0000000000000000000\(base).log" }

    private func save(lastEpoch: LeaderEpoch = 0) {
        let saved = SavedReplica(topicID: key.topic, lastEpoch: lastEpoch)
        for base in [0, 3, 6] { disk.setBytes([UInt8](repeating: 1, count: 100_000), of: segment(base)) }
        disk.setBytes(saved.encode(), of: name + "/unresolved")
        harness.broker.disks[0].savedTails?.load(name, from: disk)
    }

    private func change(
        replicas: [BrokerID] = [1, 2], isr: [BrokerID], isUnclean: Bool = false, isUnverified: Bool = false
    ) {
        let loop = harness.control.loop
        var change = PartitionChange(partitionEpoch: (loop.image.partitions[key]?.partitionEpoch ?? 0) + 1)
        (change.replicas, change.directories, change.isr) = (replicas, replicas.map { _ in .zero }, isr)
        if isUnclean { change.uncleanEpoch = 1 }
        if isUnverified { change.unverifiedEpoch = 1 }
        loop.image.replay(.partitionChanged(key, change), at: loop.image.lastOffset + 1)
    }

    private var isReported: Bool { harness.broker.disks[0].unresolvedTails == [name] }

    @Test func `it is kept until the new copy is in sync, and reported only while that stalls`() {
        save()
        change(isr: [2])
        harness.pass(seconds: 50)
        #expect(disk.exists(segment(0)) && !isReported)
        harness.pass(seconds: 15)
        #expect(disk.exists(segment(0)) && isReported && harness.hasLine("only copy of acknowledged"))
        change(isr: [1, 2])
        harness.pass(seconds: 3)
        #expect(!disk.exists(name) && !isReported)
    }

    enum Doubt: CaseIterable {
        case uncleanElection, unverifiedElection, foreignEpoch, reassignment, unknownTopic
    }

    @Test(arguments: Doubt.allCases)
    func `it waits for the operator once the new copy may lack its records`(doubt: Doubt) throws {
        if doubt == .unknownTopic { #expect(try harness.deleteTopic("t").errorCode == 0) }
        save(lastEpoch: doubt == .foreignEpoch ? 99 : 0)
        switch doubt {
        case .uncleanElection: change(isr: [1, 2], isUnclean: true)
        case .unverifiedElection: change(isr: [1, 2], isUnverified: true)
        case .reassignment: change(replicas: [2], isr: [2])
        case .foreignEpoch, .unknownTopic: break
        }
        harness.pass(seconds: 3)
        if doubt == .reassignment { change(isr: [1, 2]) }
        harness.pass(seconds: 3)
        #expect(disk.exists(segment(0)) && isReported)
        try disk.remove(name + "/unresolved")
        harness.pass(seconds: 3)
        #expect(!disk.exists(name) && !isReported)
    }

    @Test func `it is released with its topic`() throws {
        save()
        change(isr: [2])
        harness.pass(seconds: 3)
        #expect(try harness.deleteTopic("t").errorCode == 0)
        harness.pass(seconds: 3)
        #expect(!disk.exists(name))
    }

    @Test(arguments: [false, true])
    func `without room for both, the segments that the new copy has are deleted`(isUnclean: Bool) {
        save()
        change(isr: [2], isUnclean: isUnclean)
        harness.pass(seconds: 3)
        #expect(disk.exists(segment(0)))
        disk.setCapacity(disk.usedBytes - disk.reservedBytes)
        harness.pass(seconds: 3)
        #expect([0, 3, 6].map { disk.exists(segment($0)) } == [isUnclean, true, true])
    }

    @Test(arguments: [Int32(0), 7])
    func `after an unverified election, segments go only before a batch that the new copy has`(epoch: Int32) {
        save()
        var batch = makeBatch(["v"])
        (batch[7], batch[15]) = (3, UInt8(epoch))
        for index in 12..<15 { batch[index] = 0 }
        disk.setBytes(batch, of: segment(3))
        change(isr: [2], isUnverified: true)
        disk.setCapacity(disk.usedBytes - disk.reservedBytes)
        harness.pass(seconds: 3)
        #expect([0, 3, 6].map { disk.exists(segment($0)) } == [epoch != 0, true, true] && isReported)
    }

    @Test(arguments: [false, true])
    func `saving durably records the last epoch, if that is known`(isKnown: Bool) throws {
        harness.stop()
        if !isKnown { disk.setBytes([1], of: "t-0/leader-epoch-checkpoint") }
        let directory = try #require(harness.control.loop.directories[0].directory)
        try directory.saveCorrupt(TopicPartition(topic: "t", partition: 0), topicID: key.topic, now: 1)
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        let saved = disk.bytes(of: "t-0.0.1-truncated/unresolved").flatMap(SavedReplica.decode)
        #expect(saved == SavedReplica(topicID: key.topic, lastEpoch: isKnown ? 0 : .unknown))
    }

    @Test func `a new log is not created over any segment that has records`() {
        let other = SimulatedDisk()
        other.setBytes([], of: "t-0/00000000000000000000.log")
        other.setBytes([1], of: "t-0/00000000000000000005.log")
        #expect(throws: LogError.self) {
            try Log.create(
                disk: other, topicPartition: TopicPartition(topic: "t", partition: 0), topicID: key.topic,
                config: LogConfig(), now: 0)
        }
    }

    @Test func `a disk error is logged, and releases nothing`() {
        save()
        change(isr: [1, 2])
        disk.fail(.remove, with: .io(5), times: 100, pathSuffix: "unresolved")
        harness.pass(seconds: 3)
        #expect(disk.exists(segment(0)) && harness.hasLine("Failed to update the saved files"))
    }
}
