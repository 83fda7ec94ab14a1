import Metadata
import Testing
import Vocabulary

@testable import Partitions

/// Broker 1 has ten durable records, of which five are committed. Broker 2 has the other replica.
struct ReplicaStateTests {
    private let id = TopicPartition(topic: "t", partition: 0)
    private let key = TopicIDPartition(topic: TopicID(high: 1, low: 1), partition: 0)
    private let now = Instant(nanoseconds: 1)
    private let consumer = LoopID(0)
    private let follower = LoopID(1)
    private var log = ReplicaState.LogSummary(start: 0, end: 10, lastEpoch: 0)
    private var replica = ReplicaState(highWatermark: 5, durable: 10, writeCaching: false, inSyncMin: 1)
    private var assigned = PartitionState(
        replicas: [1, 2], directories: [.zero, .zero], isr: [1, 2], leader: 1)

    @discardableResult
    private mutating func apply(mayLead: Bool = true) -> LoopMask {
        replica.assign(assigned, on: 1, log: log, mayLead: mayLead)
    }

    @discardableResult
    private mutating func elect(_ leader: BrokerID, mayLead: Bool = true) -> LoopMask {
        (assigned.leader, assigned.leaderEpoch) = (leader, LeaderEpoch(assigned.leaderEpoch.value + 1))
        assigned.partitionEpoch += 1
        return apply(mayLead: mayLead)
    }

    private mutating func report(_ end: Offset) -> (proposal: PartitionProposal?, wake: LoopMask) {
        replica.step(.reported(by: 2, FollowerReport(end: end, durable: end), at: now), proposingFor: key)
    }

    @Test mutating func `a commit needs both disks, and wakes each waiter once`() {
        elect(1)
        replica.awaitAppend(by: follower, orCommit: false)
        #expect(replica.appended(10..<12, byteCount: 1, journalWrite: 1).followers == follower.bit)
        replica.awaitOffset(12, by: consumer)
        #expect(report(12).wake == consumer.bit)
        #expect(replica.highWatermark == 10)
        #expect(replica.journalWritten(upTo: 1) == 0)
        #expect(replica.highWatermark == 12)
    }

    @Test mutating func `a caching replica joins the ISR only once its backlog is fsynced`() {
        _ = replica.configure(writeCaching: true, inSyncMin: 1)
        elect(2)
        _ = replica.appended(10..<20, byteCount: 1, journalWrite: nil)
        replica.backlogEnd = 20
        #expect(!replica.awaitsFsync(upTo: 20), "it is in the ISR")
        assigned.isr = [2]
        elect(2)
        _ = replica.appended(20..<25, byteCount: 1, journalWrite: nil)
        #expect(replica.awaitsFsync(upTo: 25))
        _ = replica.filesSynced(upTo: 20)
        #expect(!replica.awaitsFsync(upTo: 25))
    }

    @Test mutating func `a deposed leader wakes all waiters, and ignores its old assignment`() {
        elect(1)
        let old = assigned
        replica.awaitCommit(by: consumer)
        replica.awaitAppend(by: follower, orCommit: false)
        #expect(elect(2) == consumer.bit | follower.bit)
        assigned = old
        apply()
        #expect(replica.role == .follower(of: 2))
        #expect(replica.writeError(id)?.code == .notLeaderOrFollower)
    }

    private mutating func beginHandover() {
        elect(1)
        (assigned.nextLeader, assigned.partitionEpoch) = (2, assigned.partitionEpoch + 1)
        apply()
    }

    private mutating func completesHandover(atMs time: Int64) -> Bool {
        replica.advanceHandover(of: key, at: now.adding(milliseconds: time))?.completesHandover == true
    }

    @Test mutating func `a handover pauses the writes, and ends once the next leader has the log`() {
        beginHandover()
        _ = report(9)
        #expect(!completesHandover(atMs: 0))
        #expect(replica.writeError(id) != nil && replica.isLed)
        _ = report(10)
        #expect(completesHandover(atMs: 1))
        #expect(!completesHandover(atMs: 60_000), "it asks once")
        #expect(replica.writeError(id) != nil, "the controller may have agreed")
    }

    @Test(arguments: [false, true])
    mutating func `only a replica that never had a role skips its handover`(hasLed: Bool) {
        if hasLed { elect(1) }
        _ = replica.takeOffline("there is no space", .kafkaStorageError)
        #expect(replica.hasNeverServed == !hasLed)
    }

    @Test mutating func `writes continue while the next leader stalls, and pause when it advances`() {
        beginHandover()
        #expect(!completesHandover(atMs: 0))
        #expect(!completesHandover(atMs: Handover.stallMs))
        #expect(replica.writeError(id) == nil)
        _ = replica.appended(10..<12, byteCount: 1, journalWrite: 1)
        _ = replica.journalWritten(upTo: 1)
        _ = report(10)
        #expect(!completesHandover(atMs: 3000))
        #expect(replica.writeError(id) != nil)
        _ = report(12)
        #expect(completesHandover(atMs: 3001))
    }

    @Test mutating func `a next leader that advances too slowly holds the writes only once`() {
        beginHandover()
        _ = replica.appended(10..<100, byteCount: 1, journalWrite: 1)
        _ = replica.journalWritten(upTo: 1)
        for second in Int64(0)..<20 {
            _ = report(Offset(10 + second))
            #expect(!completesHandover(atMs: 1000 * second))
            #expect((replica.writeError(id) != nil) == (second < 2))
        }
        _ = report(100)
        #expect([20_000, 20_002].map { completesHandover(atMs: $0) } == [false, true])
    }

    @Test(arguments: [false, true])
    mutating func `a leader that stops drops a slow next leader, if another follower is complete`(
        isStopping: Bool
    ) {
        (assigned.replicas, assigned.isr) = ([1, 2, 3], [1, 2, 3])
        assigned.directories = [.zero, .zero, .zero]
        beginHandover()
        _ = report(9)
        _ = replica.step(.reported(by: 3, FollowerReport(end: 10, durable: 10), at: now), proposingFor: key)
        if isStopping { _ = replica.prepareShutdown(running: [2, 3]) }
        #expect(!completesHandover(atMs: 0))
        let proposal = replica.advanceHandover(of: key, at: now.adding(milliseconds: Handover.stallMs))
        #expect(proposal?.isr.map(\.broker) == (isStopping ? [1, 3] : nil))
    }

    @Test mutating func `a handover is requested again after another change, and can be abandoned`() {
        beginHandover()
        _ = report(10)
        #expect(completesHandover(atMs: 0))
        assigned.partitionEpoch += 1
        apply()
        #expect(completesHandover(atMs: 1))
        (assigned.nextLeader, assigned.partitionEpoch) = (.none, assigned.partitionEpoch + 1)
        apply()
        #expect(!completesHandover(atMs: 2))
        #expect(replica.writeError(id) == nil)
    }

    @Test mutating func `a handover waits a second for uncommitted writes`() {
        beginHandover()
        _ = replica.step(.reported(by: 2, FollowerReport(end: 10, durable: 5), at: now), proposingFor: key)
        #expect(!completesHandover(atMs: 0))
        #expect(completesHandover(atMs: 1000))
    }

    @Test mutating func `only a preparing replica takes the same assignment again`() {
        elect(1, mayLead: false)
        #expect(replica.role == .preparing)
        apply()
        #expect(replica.role == .leader)
        apply(mayLead: false)
        #expect(replica.role == .leader)
    }

    @Test mutating func `a replica behind the bucket leads only when its restore has ended`() {
        log.isBehindBucket = true
        elect(1)
        log.isBehindBucket = false
        apply()
        #expect(replica.role == .preparing)
        replica.tier.isRestoring = false
        apply()
        #expect(replica.isLed)
    }

    @Test mutating func `suspension, resignation and a move reject writes without changing the role`() {
        elect(1)
        #expect(replica.writeError(id) == nil)
        var states = [replica, replica, replica]
        (assigned.leader, assigned.leaderEpoch) = (2, 2)
        _ = states[0].setSuspended(true)
        _ = states[1].resignIfDeposed(by: assigned)
        states[2].blocks.insert(.logMove)
        for state in states { #expect(state.isLeader && state.writeError(id)?.code == .notLeaderOrFollower) }
        #expect(states.map(\.isLed) == [false, false, true])
    }

    @Test mutating func `offline is final, and keeps its first reason`() {
        _ = replica.takeOffline("first", .kafkaStorageError)
        _ = replica.takeOffline("second", .notLeaderOrFollower)
        elect(1)
        #expect(replica.role == .offline("first", .kafkaStorageError, isMoving: false))
    }

    @Test mutating func `a follower serves consumers in its epoch, and wakes them when it leaves the ISR`() {
        elect(2)
        let codes = [0, 1, 2].map { replica.error(id, epoch: $0, allowsFollower: true)?.code }
        #expect(codes == [.fencedLeaderEpoch, nil, .unknownLeaderEpoch])
        replica.awaitCommit(by: consumer)
        assigned.partitionEpoch = 2
        #expect(apply() == 0)
        (assigned.partitionEpoch, assigned.isr) = (3, [2])
        #expect(apply() == consumer.bit)
    }

    @Test mutating func `a follower's high watermark stays in its log, and only a truncation lowers it`() {
        elect(2)
        for offset: Offset in [20, 7] { _ = replica.follow(highWatermark: offset, logEnd: 10) }
        #expect(replica.highWatermark == 10)
        replica.endMoved(from: 10, to: 4, synced: 4)
        #expect([replica.highWatermark, replica.durable.value] == [4, 4])
        #expect(replica.truncations == 1)
    }

    @Test mutating func `a new leader epoch during a shutdown takes no writes`() {
        elect(1)
        _ = replica.prepareShutdown(running: [2])
        assigned.isr = [1]
        elect(1)
        #expect(replica.writeError(id) != nil)
        #expect(report(10).proposal == nil)
    }

    @Test mutating func `refusing an earlier proposal does not release a joining follower`() throws {
        assigned.isr = [1]
        elect(1)
        let earlier = report(10).proposal
        assigned.partitionEpoch += 1
        apply()
        let current = report(10).proposal
        _ = replica.appended(10..<12, byteCount: 1, journalWrite: nil)
        _ = replica.filesSynced(upTo: 12)
        _ = replica.refused(try #require(earlier), at: now)
        #expect(replica.highWatermark == 10)
        _ = replica.refused(try #require(current), at: now)
        #expect(replica.highWatermark == 12)
    }

    @Test(arguments: [false, true], [false, true])
    mutating func `only a compacted log that missed an unclean election may need a copy`(
        isCompacted: Bool, isInSync: Bool
    ) {
        (log.isCompacted, assigned.uncleanEpoch, assigned.isr) = (isCompacted, 1, isInSync ? [1, 2] : [2])
        elect(2)
        #expect(replica.membership.mayNeedCopy == (isCompacted && !isInSync))
    }
}
