import CommitLog
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct ClosedLogTests {
    private static let segment = "t-0/00000000000000000000.log"
    private let harness: BrokerHarness

    /// Topic t has five records, and is closed.
    init() throws {
        harness = try BrokerHarness(disks: [SimulatedDisk()]) {
            $0.properties["log.idle.close.min.replicas"] = "0"
            $0.properties["log.scrub.interval.ms"] = "0"
        }
        try harness.createTopic("t")
        #expect(try harness.produce(5, to: "t").errorCode == 0)
        wait(minutes: 10)
        #expect(try reader.isClosed)
    }

    private var partition: Partition {
        get throws { try #require(harness.broker.topology.current().byName["t"]?.partition(0)) }
    }
    private var reader: LogReader { get throws { try #require(try partition.reader) } }
    private func wait(minutes: Int) { for _ in 0..<minutes * 6 { harness.advance(milliseconds: 10_000) } }

    private func restart(cleanly: Bool) throws {
        if cleanly { harness.stop() }
        try harness.restart()
    }

    @Test func `a closed log answers for its offsets and size, and is not visited`() throws {
        let before = harness.broker.metrics.control
        let read = try partition.read(
            from: 5, maxBytes: 1000, minOneBatch: true, isolation: .readCommitted, currentEpoch: .unknown,
            lastFetchedEpoch: 0)
        #expect(
            read.error == .none && read.lastStableOffset == 5 && read.diverging == nil && read.lookUp == nil)
        #expect(
            try Int(reader.byteCount) == harness.disks[0].bytes(of: Self.segment)?.count
                && before.logBytes == reader.byteCount)
        wait(minutes: 20)
        #expect(
            try reader.isClosed && before.closedLogs == 1
                && harness.broker.metrics.control.logVisits == before.logVisits)
    }

    @Test func `a closed log without producers stays closed when they are described`() throws {
        #expect(try partition.storage.producers().isEmpty && reader.isClosed)
    }

    @Test func `retention on a follower leaves a closed log alone`() throws {
        var config = try #require(harness.broker.topology.current().byName["t"]).config
        (config.log.retentionBytes, config.log.segmentMs) = (0, .max)
        _ = try partition.configure(config)
        let storage = try partition.storage
        #expect(
            storage.needsRetention(appliesPolicy: true, now: 1)
                && !storage.needsRetention(appliesPolicy: false, now: 1))
    }

    @Test func `a read opens the log only where it may block`() throws {
        let read = try partition.read(
            from: 0, maxBytes: 1000, minOneBatch: true, isolation: .readCommitted, currentEpoch: .unknown)
        let lookUp = try #require(read.lookUp)
        #expect(throws: LogError.self) { try lookUp.run(mayWait: false) }
        #expect(try reader.isClosed)
        #expect(
            try lookUp.run(mayWait: true)?.readBytes(from: harness.disks[0])
                == harness.disks[0].bytes(of: Self.segment))
    }

    @Test func `a queued response keeps its file for ten minutes`() throws {
        let read = try partition.read(
            from: 0, maxBytes: 1000, minOneBatch: true, isolation: .logEnd, currentEpoch: .unknown)
        let slice = try #require(try read.lookUp?.run(mayWait: true))
        wait(minutes: 10)
        #expect(try slice.readBytes(from: harness.disks[0]) == harness.disks[0].bytes(of: Self.segment))
        wait(minutes: 8)
        #expect(try reader.isClosed)
    }

    @Test func `a file that cannot be opened takes its replica offline, and not the directory`() throws {
        harness.disks[0].fail(.open, with: .io(13))
        #expect(throws: LogError.self) { try reader.batches(from: 0, maxBytes: 1000) }
        harness.advance(milliseconds: 1000)
        #expect(
            !harness.hasLine("A log directory failed") && harness.hasLine("A closed log cannot be opened"))
    }

    @Test func `a log stays open while it is read`() throws {
        for _ in 0..<20 {
            var lookUp = try reader.timeLookUp(atOrAfter: 0, bound: 5)
            #expect(try lookUp.finish()?.offset == 0)
            wait(minutes: 1)
            #expect(try !reader.isClosed)
        }
        wait(minutes: 5)
        #expect(try reader.isClosed)
    }

    @Test(arguments: [false, true]) func `a start leaves it closed, and an append opens it`(cleanly: Bool)
        throws
    {
        for _ in 0..<2 { try restart(cleanly: cleanly) }
        wait(minutes: 1)
        #expect(try reader.isClosed && partition.highWatermark == 5)
        #expect(try harness.produce(2, to: "t").baseOffset == 5)
        try restart(cleanly: cleanly)
        #expect(try !reader.isClosed && reader.endOffset == 7)
    }

    @Test(arguments: ["closed-logs", "recovery-point-offset-checkpoint", "t-0/leader-epoch-checkpoint"])
    func `a start opens it if a file is missing`(path: String) throws {
        harness.stop()
        try harness.disks[0].remove(path)
        try harness.restart()
        #expect(try !reader.isClosed && reader.endOffset == 5)
    }

    @Test func `a corrupt table is ignored and then replaced`() throws {
        var bytes = try #require(harness.disks[0].bytes(of: "closed-logs"))
        bytes[bytes.count - 6] ^= 2
        try harness.disks[0].replaceWhole("closed-logs", bytes, directory: "")
        try restart(cleanly: true)
        #expect(try !reader.isClosed && reader.endOffset == 5)
        wait(minutes: 10)
        try restart(cleanly: true)
        #expect(try reader.isClosed)
    }

    @Test func `a segment that vanishes from a closed log takes only that replica offline`() throws {
        try harness.disks[0].remove(Self.segment)
        #expect(try harness.produce(1, to: "t").errorCode == ErrorCode.kafkaStorageError.rawValue)
        harness.advance(milliseconds: 1000)
        #expect(
            try harness.hasLine("A closed log cannot be opened") && partition.offlineReason != nil
                && partition.disk.standing == .open)
    }

    @Test func `a lack of descriptors leaves it closed until the next use`() throws {
        harness.disks[0].fail(.open, with: .tooManyOpenFiles, times: 100)
        #expect(try harness.produce(1, to: "t").errorCode != 0 && reader.isClosed)
        harness.disks[0].clearFaults()
        harness.advance(milliseconds: 1000)
        #expect(try harness.produce(1, to: "t").baseOffset == 5)
    }

    @Test func `a new retention applies to it on time`() throws {
        #expect(try harness.alter(2, "t", [("retention.ms", 0, "3600000")]).errorCode == 0)
        wait(minutes: 45)
        #expect(try reader.isClosed && reader.startOffset == 0)
        wait(minutes: 25)
        #expect(try reader.isClosed && reader.startOffset == 5 && reader.byteCount == 0)
        #expect(try harness.produce(1, to: "t").baseOffset == 5)
    }

    @Test func `opening does not postpone a roll`() throws {
        #expect(try harness.alter(2, "t", [("segment.ms", 0, "1800000")]).errorCode == 0)
        for _ in 0..<4 {
            try partition.openLog()
            wait(minutes: 7)
        }
        #expect(harness.disks[0].exists("t-0/00000000000000000005.log"))
    }

    @Test func `new logs close at once, and a re-created topic inherits no summary`() throws {
        try harness.deleteTopic("t")
        try harness.createTopic("t")
        #expect(try reader.isClosed)
        try restart(cleanly: false)
        #expect(try harness.produce(1, to: "t").baseOffset == 0)
    }

    @Test func `a log that becomes compacted is opened, and stays open`() throws {
        #expect(try harness.alter(2, "t", [("cleanup.policy", 0, "compact")]).errorCode == 0)
        wait(minutes: 10)
        #expect(try !reader.isClosed)
    }
}
