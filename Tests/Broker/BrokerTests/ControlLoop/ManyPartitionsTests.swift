import CommitLog
import Messages
import Ports
import SimulatedDisk
import Synchronization
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct ManyPartitionsTests {
    @Test func `the reconciler gets each changed partition once`() {
        var queue = ReconcileQueue()
        let id = TopicID(high: 0, low: 1)
        queue.add(id, partitions: [5, 2])
        queue.add(id, partitions: [2, 9])
        #expect(queue.takePartitions(of: id) == [2, 5, 9])
        #expect(queue.takePartitions(of: id) == [])
        queue.add(id)
        queue.add(id, partitions: [1])
        #expect(queue.takePartitions(of: id) == nil)
        #expect(queue.takePartitions(of: id) == [])
        #expect(queue.first == id)
    }

    @Test func `new replicas sync in batches, and fetch once their topic is created or creation stalls`()
        throws
    {
        let harness = LoopHarness()
        let (partition, now) = (try #require(try harness.addTopic("t").partition(0)), harness.now.instant)
        var replicas = NewReplicas()
        func take(afterMs: Int64 = 0, isBusy: Bool = true, isStarting: Bool = true) -> [Int] {
            let due = replicas.takeDue(at: now.adding(milliseconds: afterMs), isBusy: isBusy) { _ in
                isStarting
            }
            return [due.sync.count, due.fetch.count]
        }
        let size = NewReplicas.syncBatchSize
        for _ in 1..<size { replicas.add(partition, at: now) }
        #expect(take() == [0, 0])
        replicas.add(partition, at: now)
        #expect(take() == [size, 0])
        #expect(take(isStarting: false) == [0, size])
        replicas.add(partition, at: now)
        #expect(take(afterMs: 1000) == [1, 1])
        replicas.add(partition, at: now)
        #expect(take(isBusy: false) == [1, 1])
        #expect(replicas.deadline == nil)
    }

    @Test(arguments: [true, false])
    func `a clean shutdown of many changed logs survives a power failure`(isSyncAllReliable: Bool) throws {
        let disk = SimulatedDisk(isSyncAllReliable: isSyncAllReliable)
        let harness = try BrokerHarness(disks: [disk])
        let partitions = 0..<70 as Range<Int32>
        try harness.createTopic("t", partitions: 70, configs: ["write.caching": "true"])
        for partition in partitions {
            #expect(try harness.produce(1, to: "t", partition: partition).errorCode == 0)
        }
        harness.stop()
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        try harness.restart()
        #expect(harness.control.loop.directories[0].directory?.wasClean == true)
        #expect(try partitions.filter { try harness.endOffset("t", $0) != 1 } == [])
    }

    @Test(arguments: [false, true])
    func `closing many logs takes few syncs, and fails with them`(fails: Bool) throws {
        let disk = WatchedDisk(SimulatedDisk())
        let logs = try (0..<100 as Range<Int32>).map {
            try Log.create(
                disk: disk, topicPartition: TopicPartition(topic: "t", partition: $0), topicID: .zero,
                config: LogConfig(), now: 0)
        }
        let syncs = Counter()
        disk.watch { if $0 == .sync { syncs.value.add(1, ordering: .relaxed) } }
        if fails { disk.disk.fail(.sync, with: .io(5)) }
        #expect(LogCloser.close(logs, on: disk).allSatisfy { ($0 != nil) == fails })
        let count = syncs.value.load(ordering: .relaxed)
        #expect(count <= 6)
    }

    private final class Counter: Sendable { let value: Atomic<Int> = Atomic(0) }
}
