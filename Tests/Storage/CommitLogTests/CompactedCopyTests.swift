import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// What a replica gets when it copies a compacted log.
struct CompactedCopyTests {
    private let leader: CompactedReplica
    private let follower: CompactedReplica

    init() throws { (leader, follower) = (try CompactedReplica(), try CompactedReplica()) }

    /// The follower has the value of `a`, and the leader's tombstone at offset 2 expires at 1000.
    private func deleteWhileAway() throws {
        try leader.write(["a": "1", "b": "1"])
        try follower.fetch(from: leader)
        try leader.write(["a": nil])
        try leader.write(["c": "1"])
        try leader.roll()
        try leader.compact(at: 0)
    }

    @Test(arguments: [Codec.none, .gzip, .snappy, .lz4, .zstd], [false, true])
    func `an emptied batch has no codec, and keeps its marker`(codec: Codec, commit: Bool) throws {
        try leader.write(["a": "1"], codec: codec, transaction: 7)
        try leader.end(7, commit: commit)
        for time: Timestamp in [0, 2000, 4000] {
            try leader.write(["a": "2"])
            try leader.roll()
            try leader.compact(at: time)
        }
        try follower.fetch(from: leader)
        #expect(try follower.contents() == ["marker", "a=2"])
        #expect(leader.log.segments.allSatisfy { $0.aborted.count == 0 })
        #expect(follower.isStable && follower.log.producerStates[7]?.lastSequence == 0)
    }

    @Test func `a snapshot from inside a removed transaction does not reopen it`() throws {
        try leader.write(["a": "1"], transaction: 7)
        try leader.roll()
        try leader.end(7, commit: false)
        try leader.write(["b": "1"])
        leader.log.producerStates[7] = nil
        try leader.roll()
        for time: Timestamp in [0, 1000] { try leader.compact(at: time) }
        try leader.disk.remove(path(3, ".snapshot"))
        try leader.disk.sync(.directory(directory))
        try leader.restart(at: 1000)
        #expect(try leader.contents() == ["b=1"] && leader.isStable)
    }

    @Test func `an expired tombstone waits for a replica, but not without limit`() throws {
        try deleteWhileAway()
        let away = RemovalLimit(replicated: 2, absenceMaxMs: 5000)
        #expect(try !leader.compact(at: 5999, limit: away))
        #expect(
            leader.log.isRemovalBlocked(by: away, now: 5999) && follower.canContinue(from: leader.source()))
        #expect(
            try !leader.compact(at: 6000, limit: RemovalLimit(replicated: 2, copied: 2, absenceMaxMs: 5000)))
        try leader.compact(at: 6000, limit: away)
        #expect(try leader.contents() == ["b=1", "c=1"])
        #expect(!follower.canContinue(from: leader.source()))
    }

    @Test func `a tombstone expires by running time after a jump of the clock`() throws {
        try deleteWhileAway()
        let jumpMs: Int64 = 86_400_000
        var history = ClockHistory(reading: 0, at: Instant(nanoseconds: 0))
        _ = history.follow(Timestamp(milliseconds: jumpMs), at: Instant(nanoseconds: 0), trusting: 0...0)
        for (runningMs, kept) in [(999, ["b=1", "a=", "c=1"]), (1000, ["b=1", "c=1"])] as [(Int64, [String])]
        {
            let later: ClockHistory = history.continued(to: Instant(nanoseconds: runningMs * 1_000_000))
            let limit: RemovalLimit = RemovalLimit.unlimited.aging(by: later, deleteRetentionMs: 1000)
            try leader.compact(at: Timestamp(milliseconds: jumpMs + runningMs), limit: limit)
            #expect(try leader.contents() == kept)
        }
    }

    @Test func `a tombstone that arrives expired gives consumers their time`() throws {
        try deleteWhileAway()
        try follower.fetch(from: leader)
        try follower.roll()
        try follower.compact(at: 5000)
        #expect(try follower.contents() == ["b=1", "a=", "c=1"])
        try follower.compact(at: 6000, limit: RemovalLimit(replicated: 3, absenceMaxMs: .max))
        #expect(try follower.contents() == ["b=1", "c=1"])
    }

    @Test(arguments: ["stored", "absent", "corrupt"]) func `a removal is known after a restart`(file: String)
        throws
    {
        try deleteWhileAway()
        if file != "absent" { try leader.log.storeRemovals() }
        try leader.compact(at: 1000)
        let before = leader.source()
        #expect(leader.disk.exists(leader.log.removalsPath) == (file != "absent"))
        if file == "corrupt" {
            try leader.disk.replaceWhole(leader.log.removalsPath, [1, 2], directory: directory)
        }
        try leader.restart(at: 2000)
        #expect(!follower.canContinue(from: leader.source()))
        #expect((leader.source() == before) == (file == "stored"))
    }

    @Test func `a copy continues only from the same broker and generation`() throws {
        try deleteWhileAway()
        try leader.compact(at: 1000)
        try follower.log.beginCopy(of: leader.source(), at: 0, stores: true, now: 1000)
        try follower.fetch(from: leader, batches: 1)
        try follower.restart(at: 1000)
        var later = leader.source().mark
        later.generation += 1
        #expect(follower.canContinue(from: leader.source()))
        #expect(
            !follower.canContinue(from: leader.source(2))
                && !follower.canContinue(from: .init(broker: 1, mark: later)))
        try follower.fetch(from: leader)
        #expect(try follower.contents() == ["b=1", "c=1"])
        #expect(follower.source().mark.offset == 3, "as a leader it must refuse stale replicas too")
    }

    @Test func `an unfinished copy that leads does not make its followers copy again`() throws {
        try follower.log.beginCopy(
            of: .init(broker: 1, mark: .init(offset: 50, generation: 1)), at: 0, stores: true, now: 0)
        try follower.log.append(follower.batch(["a": "1"]))
        try follower.restart(at: 0)
        #expect(follower.source().mark.offset == 0)
    }

    @Test func `a copy knows where each leader epoch began`() throws {
        for epoch: LeaderEpoch in [1, 1, 1, 4, 4, 6, 6] {
            leader.epoch = epoch
            try leader.write(["a": "1"])
        }
        try leader.roll()
        try leader.compact(at: 0)
        try follower.fetch(from: leader)
        #expect(try follower.log.epochs == leader.log.epochs && follower.contents() == ["a=1"])

        try follower.log.truncateFully(startAt: 1, now: 0)
        try follower.fetch(from: leader)
        #expect(follower.source().mark.offset == 4, "the epoch of offsets 1 and 2 is unknown")
    }

    @Test func `a copy starts inside a batch`() throws {
        try leader.write(["a": "1", "b": "1", "c": "1"])
        try follower.write(["diverged": "1"])
        let batches = try leader.log.reader.batches(from: 1, maxBytes: 1)
        #expect(throws: LogError.self) {
            try follower.log.restart(at: 1, with: batches.dropLast() + [9], now: 0)
        }
        #expect(try follower.contents() == ["diverged=1"])
        try follower.log.restart(at: 1, with: batches, now: 0)
        try follower.restart(at: 0)
        #expect(follower.log.startOffset == 1 && follower.log.endOffset == 3)
    }
}
