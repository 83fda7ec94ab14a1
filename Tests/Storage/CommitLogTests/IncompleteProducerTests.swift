import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// Producer state that is built from a log without all of the producer's batches.
struct IncompleteProducerTests {
    private let leader: CompactedReplica
    private let follower: CompactedReplica

    init() throws { (leader, follower) = (try CompactedReplica(), try CompactedReplica()) }

    /// Whether the replica appends this batch of producer 7.
    private func accepts(_ replica: CompactedReplica, _ sequence: Int32, epoch: Int16 = 0, key: String = "a")
        throws -> Bool
    {
        var builder = BatchBuilder(codec: .none)
        (builder.producerID, builder.producerEpoch, builder.baseSequence) = (7, epoch, sequence)
        builder.append(timestamp: replica.now.milliseconds, key: Array(key.utf8), value: [49])
        guard case .appended = try replica.log.append(builder.finish(), now: replica.now)[0] else {
            return false
        }
        return true
    }

    @Test(arguments: [false, true]) func `a producer known only from its marker continues`(restarts: Bool)
        throws
    {
        try leader.write(["a": "1"], transaction: 7)
        try leader.end(7, commit: true)
        try follower.log.truncateFully(startAt: 1, now: 0)
        try follower.fetch(from: leader)
        if restarts { try follower.restart(at: 0) }
        #expect(try accepts(follower, 1))
        #expect(try !accepts(follower, 3))
    }

    @Test func `an epoch that a marker began starts at sequence zero`() throws {
        try leader.end(7, commit: false)
        try leader.append(
            TransactionMarker(isCommit: false, coordinatorEpoch: 0).batch(
                producerID: 7, producerEpoch: 1, now: 0))
        try leader.restart(at: 0)
        #expect(try !accepts(leader, 1, epoch: 1) && accepts(leader, 0, epoch: 1))
    }

    @Test(arguments: ["running", "snapshot", "replay"], [Int16(0), 1])
    func `an expired producer continues on a copy that lacks its last batch`(state: String, epoch: Int16)
        throws
    {
        let last: Int32 = epoch == 0 ? 1 : 0
        #expect(try accepts(leader, 0) && accepts(leader, last, epoch: epoch, key: "b"))
        try leader.write(["b": "2"])
        try leader.roll()
        let later = Timestamp(milliseconds: leader.log.config.producerIDExpirationMs)
        leader.log.expireProducers(now: later)
        try leader.compact(at: later)
        try follower.fetch(from: leader)
        #expect(
            try !accepts(follower, last + 1, epoch: epoch), "by its clock the producer cannot have expired")
        follower.now = later
        if state == "snapshot" { try follower.restart(at: later) }
        if state == "replay" { try follower.log.rebuildProducers(abortedFrom: 0, now: later) }
        #expect(try accepts(follower, last + 1, epoch: epoch))
        #expect(try !accepts(follower, last + 3, epoch: epoch))
    }

    @Test func `old timestamps alone do not relax the sequence check`() throws {
        #expect(try accepts(leader, 0))
        try leader.write(["b": "2"])
        try follower.fetch(from: leader)
        follower.now = Timestamp(milliseconds: leader.log.config.producerIDExpirationMs)
        #expect(try !accepts(follower, 2))
    }

    @Test func `an uncommitted batch does not replace a producer's last committed one`() throws {
        #expect(try accepts(leader, 0) && accepts(leader, 1, key: "b"))
        try leader.write(["b": "2"])
        try leader.roll()
        #expect(try accepts(leader, 2))
        try leader.log.makeDurable()
        guard case .plan(let plan) = try leader.log.compactionNeed(now: 0, highWatermark: 3, settled: 3)
        else {
            throw LogError.stale
        }
        var round = LogCompaction(plan, leader.log.reader, bytesMax: 1 << 14, now: 0)
        while try leader.step(&round) {}
        try leader.log.truncate(to: 3, now: 0)
        try follower.fetch(from: leader)
        #expect(try accepts(follower, 2))
    }

    @Test func `a snapshot from before the first segment is not used`() throws {
        leader.log.config.cleanupCompact = false
        try leader.write(["a": "1"], transaction: 7)
        try leader.roll()
        try leader.write(["a": "2"], transaction: 7)
        try leader.end(7, commit: true)
        try leader.roll()
        try leader.write(["b": "1"])
        try leader.log.deleteRecords(before: 3, now: 0)
        try leader.disk.remove(path(3, ".snapshot"))
        try leader.write(["b": "2"])
        try leader.log.truncate(to: 4, now: 0)
        #expect(leader.isStable)
        #expect(try accepts(leader, 2))
    }
}
