import Ports
import Records
import SimulatedDisk
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

struct CheckpointsTests {
    private let identity = DirectoryIdentity(clusterID: "c-1", nodeID: 4, directoryID: UUID128(high: 1, low: 2))
    private let logs = (0..<30).map {
        (partition: TopicPartition(topic: "t", partition: Int32($0)), topicID: topicID)
    }

    private func marks(_ offset: Offset) -> LogMarks {
        LogMarks(recoveryPoint: offset, startOffset: offset, highWatermark: offset)
    }

    /// A life of the broker, with these logs.
    private func begin(
        _ disk: any Disk, _ logs: [(partition: TopicPartition, topicID: TopicID)]? = nil
    ) throws -> Checkpoints {
        let checkpoints = try LogDirectory.open(disk, identity: identity).checkpoints
        checkpoints.keep(only: logs ?? self.logs)
        try checkpoints.begin()
        return checkpoints
    }

    private func note(_ checkpoints: Checkpoints, _ offset: Offset, _ indexes: Range<Int>) throws {
        try checkpoints.note(
            logs[indexes].map { ($0.partition, $0.topicID, marks(offset)) }, seenAfter: checkpoints.cuts)
    }

    /// The power fails before each operation in turn, until nothing fails.
    private func atEachStep(
        _ seed: UInt64, prepare: (SimulatedDisk) throws -> Void, run: (SimulatedDisk) throws -> Void,
        check: (SimulatedDisk, _ isDone: Bool, _ step: Int) throws -> Void
    ) throws {
        for step in 0... {
            let disk = SimulatedDisk()
            try prepare(disk)
            disk.stop(after: step)
            var isDone = true
            do { try run(disk) } catch { isDone = false }
            let hasStopped = disk.hasStopped
            var chance = SeededGenerator(seed: seed &* 1000 &+ UInt64(step))
            disk.crash(.power, using: &chance)
            try check(disk, isDone, step)
            if !hasStopped { return }
        }
    }

    @Test(arguments: someSeeds(of: 0..<8 as Range<UInt64>))
    func `what was written down is there, and nothing else is lost, wherever the power fails`(seed: UInt64) throws {
        try atEachStep(seed) { disk in
            let first = try begin(disk)
            try note(first, 1, 0..<30)
            if seed % 2 == 0 { try first.close(logs.map { ($0.partition, $0.topicID, marks(1)) }) }
        } run: { disk in
            let second = try begin(disk)
            try note(second, 2, 7..<8)
            try note(second, 3, 7..<9)
        } check: { disk, isDone, step in
            let third = try LogDirectory.open(disk, identity: identity)
            #expect(third.warnings.isEmpty, "step \(step)")
            for (index, log) in logs.enumerated() {
                let found = third.checkpoints.marks(of: log.partition, topicID)
                let allowed: [Offset] = index == 7 ? [1, 2, 3] : index == 8 ? [1, 3] : [1]
                #expect((isDone ? allowed.suffix(1) : allowed[...]).map(marks).contains(found), "step \(step), \(index)")
            }
        }
    }

    @Test(arguments: someSeeds(of: 0..<8 as Range<UInt64>))
    func `a stop that is cut off leaves all as it was or as it is`(seed: UInt64) throws {
        try atEachStep(seed) { disk in
            try note(try begin(disk), 1, 0..<30)
            try note(try begin(disk), 2, 0..<30)
        } run: { disk in
            let directory = try LogDirectory.open(disk, identity: identity)
            directory.checkpoints.keep(only: logs)
            try directory.checkpoints.close(logs.map { ($0.partition, $0.topicID, marks(3)) })
            try directory.markClean()
        } check: { disk, isDone, step in
            let next = try LogDirectory.open(disk, identity: identity)
            for log in logs {
                let found = next.checkpoints.marks(of: log.partition, topicID)
                for kind in CheckpointKind.allCases {
                    #expect(found[kind] == 3 || !isDone && !next.wasClean && found[kind] == 2, "step \(step), \(kind)")
                }
            }
        }
    }

    /// What is known of a log must not vouch for records that took the place of others.
    @Test(arguments: someSeeds(of: 0..<8 as Range<UInt64>))
    func `a log that was cut and has grown again is recovered, wherever the power fails`(seed: UInt64) throws {
        var config = LogConfig()
        config.segmentBytes = 900
        config.indexIntervalBytes = 100
        var log: Log?
        try atEachStep(seed) { disk in
            let checkpoints = try begin(disk, [(partition, topicID)])
            let new = try Log.create(
                disk: disk, checkpoints: checkpoints, topicPartition: partition, topicID: topicID, config: config, now: 0)
            for _ in 0..<20 { try new.append(batch(2, size: 20)) }
            for _ in 0..<3 { try new.syncAll(checkpoint: true) }
            #expect(new.recoveryPoint == 40)
            try checkpoints.note([(partition, topicID, LogMarks(recoveryPoint: 40))], seenAfter: checkpoints.cuts)
            log = new
        } run: { _ in
            if seed % 2 == 0 { try log!.truncate(to: 11, now: 0) } else { try log!.truncateFully(startAt: 6, now: 0) }
            for epoch in 1...20 { try log!.append(batch(3, size: 20), epoch: LeaderEpoch(Int32(epoch))) }
        } check: { disk, _, step in
            let directory = try LogDirectory.open(disk, identity: identity)
            let start = directory.recoveryStart(of: partition, topicID)
            let (found, _) = try Log.open(
                disk: disk, checkpoints: directory.checkpoints, topicPartition: partition, topicID: topicID, config: config,
                start: start, now: 0)
            var epochs = LeaderEpochs()
            var next = found.startOffset.value
            for header in try found.headers() {
                #expect(header.baseOffset == next, "step \(step)")
                next = header.nextOffset
                _ = epochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: Offset(header.baseOffset))
            }
            #expect(found.epochs == epochs, "step \(step)")
        }
    }

    @Test func `what was seen of a log before it was cut is not written down`() throws {
        let disk = SimulatedDisk()
        let checkpoints = try begin(disk)
        try note(checkpoints, 5, 0..<1)
        let before = checkpoints.cuts
        try checkpoints.willCut(logs[0].partition, topicID, to: 3)
        try checkpoints.note([(logs[0].partition, topicID, marks(9))], seenAfter: before)
        #expect(checkpoints.marks(of: logs[0].partition, topicID) == marks(3))
        try note(checkpoints, 4, 0..<1)
        #expect(checkpoints.marks(of: logs[0].partition, topicID) == marks(4))
        #expect(try begin(disk).marks(of: logs[0].partition, topicID) == marks(4))
    }

    @Test(arguments: [true, false]) func `a topic that takes another's name inherits nothing`(clean: Bool) throws {
        let disk = SimulatedDisk()
        let name = logs[0].partition
        let other = TopicID(high: 8, low: 8)
        let first = try begin(disk)
        try note(first, 5, 0..<2)
        if clean { try first.close([]) }
        let second = try LogDirectory.open(disk, identity: identity).checkpoints
        #expect(second.marks(of: name, topicID) == marks(5))
        second.keep(only: logs)
        second.forget(name, topicID)
        try second.willMake(name, other)
        let third = try LogDirectory.open(disk, identity: identity).checkpoints
        #expect(third.marks(of: name, other) == LogMarks())
        #expect(third.marks(of: logs[1].partition, topicID) == marks(5))
        // The same topic's log, made anew because its directory was lost.
        third.keep(only: logs)
        try third.willMake(logs[1].partition, topicID)
        #expect(try LogDirectory.open(disk, identity: identity).checkpoints.marks(of: logs[1].partition, topicID) == LogMarks())
    }

    @Test func `one of Kafka's files that is not as it was counts for more than the journal`() throws {
        let disk = SimulatedDisk()
        try note(try begin(disk), 5, 0..<1)
        try disk.remove("recovery-point-offset-checkpoint")  // How an operator has all logs read again.
        disk.setBytes(Array("0\n1\nt 0 9\n".utf8), of: "replication-offset-checkpoint")
        let next = try begin(disk)
        let expected = LogMarks(recoveryPoint: nil, startOffset: 5, highWatermark: 9)
        #expect(next.marks(of: logs[0].partition, topicID) == expected)
        #expect(try begin(disk).marks(of: logs[0].partition, topicID) == expected)
    }

    @Test func `damage to the journal costs the recovery points, a torn end nothing that was promised`() throws {
        let disk = SimulatedDisk()
        let checkpoints = try begin(disk)
        for offset in 1...3 { try note(checkpoints, Offset(Int64(offset)), 0..<1) }
        let bytes = try #require(disk.bytes(of: CheckpointJournal.fileName))
        let used = try #require(bytes.lastIndex { $0 != 0 }) + 1
        for position in 0..<used {
            let copy = disk.copy()
            copy.corrupt(CheckpointJournal.fileName, at: position, mask: 0x10)
            let opened = try LogDirectory.open(copy, identity: identity)
            let found = opened.checkpoints.marks(of: logs[0].partition, topicID)
            if opened.warnings.isEmpty { #expect(found == marks(2)) } else { #expect(found.recoveryPoint == nil) }
            // Cut anywhere, it holds what stands before.
            copy.setBytes(Array(bytes[..<position]), of: CheckpointJournal.fileName)
            let cut = try LogDirectory.open(copy, identity: identity).checkpoints.marks(of: logs[0].partition, topicID)
            #expect([LogMarks(), marks(1), marks(2)].contains(cut))
        }
    }

    @Test func `one change among ten thousand logs writes a few bytes, and the journal does not grow for ever`() throws {
        let disk = WatchedDisk()
        let many = (0..<10_000).map { (partition: TopicPartition(topic: "t", partition: Int32($0)), topicID: topicID) }
        let checkpoints = try begin(disk, many)
        try checkpoints.note(many.map { ($0.partition, $0.topicID, marks(1)) }, seenAfter: 0)
        let before = disk.bytesWritten
        try checkpoints.note(many.map { ($0.partition, $0.topicID, marks($0.partition.partition == 7 ? 2 : 1)) }, seenAfter: 0)
        #expect(disk.bytesWritten - before < 100)
        try checkpoints.note(many.map { ($0.partition, $0.topicID, marks(1)) }, seenAfter: 0)
        #expect(disk.bytesWritten - before < 100, "nothing has changed")
        for offset in 2...20 {
            try checkpoints.note(many.map { ($0.partition, $0.topicID, marks(Offset(Int64(offset)))) }, seenAfter: 0)
        }
        #expect(try disk.sizeOf(CheckpointJournal.fileName) < 2 << 20)
        #expect(try begin(disk.disk, many).marks(of: many[9999].partition, topicID) == marks(20))
    }

    @Test func `a full disk has room for a cut`() throws {
        let disk = SimulatedDisk()
        let checkpoints = try begin(disk)
        try note(checkpoints, 5, 0..<30)
        disk.setCapacity(disk.usedBytes)
        for log in logs { try checkpoints.willCut(log.partition, topicID, to: 3) }
        #expect(try LogDirectory.open(disk.copy(), identity: identity).checkpoints.marks(of: logs[29].partition, topicID) == marks(3))
    }

    @Test func `a re-created topic inherits no marks after a stop before the logs were opened`() throws {
        let disk = SimulatedDisk()
        try note(try begin(disk), 3, 0..<1)
        try LogDirectory.open(disk, identity: identity).checkpoints.close([])
        let checkpoints = try LogDirectory.open(disk, identity: identity).checkpoints
        #expect(checkpoints.marks(of: logs[0].partition, TopicID(high: 99, low: 99)) == LogMarks())
        #expect(checkpoints.marks(of: logs[0].partition, topicID) == marks(3))
    }
}
