import CommitLog
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import ProduceFetch
@testable import Replication

/// What an idle partition costs when a follower dies.
struct IdleReplicaTests {
    private let harness: LoopHarness = LoopHarness()
    private let partition: Partition
    private var state: PartitionState = PartitionState(
        replicas: [1, 2, 3], directories: [.zero, .zero, .zero], isr: [1, 2, 3], leader: 1)
    private var now: Instant { harness.now.instant }

    init() throws {
        partition = try #require(try harness.addTopic("orders").partition(0))
        (state.partitionEpoch, state.leaderEpoch) = (1, 1)
        _ = partition.become(state, on: 1)
    }

    private mutating func shrinkISR() -> UInt64? {
        (state.partitionEpoch, state.isr) = (state.partitionEpoch + 1, [1, 2])
        return partition.become(state, on: 1)
    }

    @Test(arguments: [true, false])
    mutating func `a caught-up follower is proposed again unless it is fenced`(isFenced: Bool) {
        _ = shrinkISR()
        let (proposal, isDueAgain, _) = partition.lookForLaggards(
            at: now, lagMaxMs: 30_000, fenced: isFenced ? [3] : [])
        #expect(proposal?.isr.map(\.broker) == (isFenced ? nil : [1, 2, 3]))
        #expect(isDueAgain == !isFenced)
    }

    @Test mutating func `a follower that was fenced joins with its next report`() {
        _ = shrinkISR()
        _ = partition.lookForLaggards(at: now, lagMaxMs: 30_000, fenced: [3])
        let report = FollowerReport(end: 0, durable: 0)
        let heard = partition.followerFetched(
            report, of: 3, currentEpoch: 1, lastFetchedEpoch: .unknown, at: now)
        #expect(heard.proposal?.isr.map(\.broker) == [1, 2, 3])
    }

    @Test func `a fenced follower's report is repeated, even while it is still in the ISR`() {
        let report = FollowerReport(end: 0, durable: 0, isBrokerActive: false)
        #expect(
            partition.followerFetched(report, of: 3, currentEpoch: 1, lastFetchedEpoch: .unknown, at: now)
                .isDueAgain)
    }

    @Test mutating func `an outdated list of fenced brokers does not keep a follower out later`() {
        _ = partition.lookForLaggards(at: now, lagMaxMs: 30_000, fenced: [3])
        _ = shrinkISR()
        #expect(
            partition.lookForLaggards(at: now, lagMaxMs: 30_000).proposal?.isr.map(\.broker) == [1, 2, 3])
    }

    @Test mutating func `an ISR change does not wake caught-up followers, but a new epoch does`() {
        _ = partition.awaitGrowth(by: LoopID(0), isReadFrom: false)
        let wake = shrinkISR()
        #expect(wake == 0)
        (state.partitionEpoch, state.leaderEpoch) = (3, 2)
        #expect(partition.become(state, on: 1) == 1)
    }

    @Test func `a large session is not requested again until its leader responds`() throws {
        let brokers = PeeredBrokers()
        let follower = brokers.harnesses[0]
        let partitions = try follower.addTopic("wide", partitions: 300).partitions.compactMap { $0 }
        var followed = PartitionState(
            replicas: [2, 1], directories: [.zero, .zero], isr: [2, 1], leader: 2)
        (followed.partitionEpoch, followed.leaderEpoch) = (1, 1)
        for partition in partitions { _ = partition.become(followed, on: 1) }
        let fetcher = follower.loops[0].services.fetcher
        brokers.down = [1]
        follower.loops[0].deliver(FollowerTask.follow(partitions), now: follower.now)
        follower.settle()
        for _ in 0..<20 { brokers.advance(milliseconds: 500) }
        #expect(brokers.dialCount > 5 && fetcher.requestedPartitions == 300)
        brokers.down = []
        for _ in 0..<4 { brokers.advance(milliseconds: 500) }
        #expect(fetcher.requestedPartitions >= 600)
    }

    @Test func `only sessions from before a follower's last registration are abandoned`() throws {
        var (cache, random) = (
            FetchSessionCache(slots: harness.loops[0].services.part()), SeededGenerator(seed: 1)
        )
        let openers: [(follower: BrokerID?, epoch: Int64)] = [(2, 6), (2, 7), (2, -1), (3, 1), (nil, -1)]
        let ids = openers.map { follower, epoch in
            let session = cache.create(
                owner: .anonymous, usesIDs: true, follower: follower, now: now, using: &random)
            session?.replicaEpoch = epoch
            return session?.id
        }
        #expect(cache.abandoned { $0 == 2 ? 7 : nil } == [ids[0]])
    }
}
