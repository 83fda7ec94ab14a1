import Controller
import Metadata
import Testing
import Vocabulary

/// Random failures of three model replicas under the real controller. Logs have a few records, so they diverge at their
/// start, or stay unwritten for several epochs, far more often than in the simulator.
struct ElectionHistoryTests {
    enum Crash: CaseIterable { case withFsync, cachingProcess, cachingMachine }

    private struct Replica {
        /// The leader epoch of each record.
        var log: [Int32] = []
        var (durable, highWatermark, checkpoint) = (0, 0, 0)
        var isUp = true
        var condition = LogReport.Condition.verified
        /// The last epoch that it has led, or fetched in.
        var epoch: Int32 = 0

        func shares(with other: [Int32]) -> Int { zip(log, other).prefix { $0 == $1 }.count }

        mutating func truncate(to end: Int) {
            log.removeLast(log.count - end)
            (durable, highWatermark, checkpoint) = (
                min(durable, end), min(highWatermark, end), min(checkpoint, end)
            )
        }
    }

    private struct History {
        var cluster: Cluster
        var chance: SeededGenerator
        let crash: Crash
        let inSyncMin: Int
        var replicas = [Replica](repeating: Replica(), count: 3)
        var committed: [Int32] = []

        subscript(id: BrokerID) -> Replica {
            get { replicas[Int(id.value) - 1] }
            set { replicas[Int(id.value) - 1] = newValue }
        }

        mutating func step(atMs: Int64) throws {
            let (state, id) = (try cluster.partition("t"), BrokerID(Int32.random(in: 1...3, using: &chance)))
            guard self[id].isUp else {
                if Bool.random(using: &chance) { return }
                self[id].isUp = true
                return try cluster.restart(id)
            }
            switch Int.random(in: 0..<10, using: &chance) {
            case 0: try stop(id, isClean: true)
            case 1, 2: try stop(id, isClean: false)
            case 3: self[id].checkpoint = self[id].highWatermark
            case _ where state.leader == .none: try report(atMs: atMs)
            case 4...6 where state.leader == id: self[id].log.append(state.leaderEpoch.value)
            default: try replicate(to: id, state)
            }
        }

        private mutating func stop(_ id: BrokerID, isClean: Bool) throws {
            var replica = self[id]
            if isClean || crash == .withFsync {
                replica.durable = replica.log.count
                if try replica.condition != .lostCache || !cluster.partition("t").eligibleLeaders.contains(id)
                {
                    replica.condition = .restarted
                }
            } else {
                replica.condition = .lostCache
                if crash == .cachingMachine {
                    replica.truncate(to: Int.random(in: replica.durable...replica.log.count, using: &chance))
                }
            }
            if isClean { replica.checkpoint = replica.highWatermark }
            (replica.isUp, replica.highWatermark) = (false, replica.checkpoint)
            self[id] = replica
            try cluster.fence(id)
        }

        private mutating func report(atMs: Int64) throws {
            for id: BrokerID in [1, 2, 3] where self[id].isUp {
                let ends = Dictionary(zip(self[id].log, Int64(1)...), uniquingKeysWith: max)
                let newest = ends.keys.sorted().suffix(LogReport.epochsMax)
                try cluster.report(
                    id, ends.filter { newest.contains($0.key) },
                    committed: Offset(Int64(self[id].highWatermark)),
                    self[id].condition, atMs: atMs)
            }
        }

        private mutating func replicate(to id: BrokerID, _ state: PartitionState) throws {
            var (replica, leader) = (self[id], self[state.leader])
            replica.truncate(to: replica.shares(with: leader.log))
            (replica.log, replica.epoch, replica.condition) = (leader.log, leader.epoch, .verified)
            replica.highWatermark = max(replica.highWatermark, leader.highWatermark)
            self[id] = replica
            for isr in state.isr.contains(id) ? [] : [state.isr, state.isr + [id]] {
                let proposal = PartitionProposal(
                    partition: try cluster.key("t"), leaderEpoch: state.leaderEpoch,
                    partitionEpoch: try cluster.partition("t").partitionEpoch, isr: isr.map { ($0, -1) })
                try cluster.run(
                    .alterPartitions(state.leader, epoch: cluster.epoch(state.leader), [proposal]))
            }
            let members = try cluster.partition("t").isr.map { self[$0] }
            guard members.count >= inSyncMin, members.allSatisfy({ $0.epoch == leader.epoch }) else { return }
            leader.highWatermark = members.reduce(.max) { min($0, $1.log.count) }
            (self[state.leader], committed) = (leader, Array(leader.log.prefix(leader.highWatermark)))
        }

        mutating func beginLeading(_ state: PartitionState) {
            var leader = self[state.leader]
            (leader.epoch, leader.condition) = (state.leaderEpoch.value, .verified)
            if leader.log.last != leader.epoch - 1 { leader.durable = leader.log.count }
            self[state.leader] = leader
        }
    }

    @Test(arguments: Crash.allCases, [1, 2])
    func `a new leader has every committed record that a running replica has`(crash: Crash, inSyncMin: Int)
        throws
    {
        let cluster = try Cluster.replicated([
            ("min.insync.replicas", "\(inSyncMin)"), ("write.caching", "\(crash != .withFsync)"),
        ])
        var elections = 0
        for seed: UInt64 in 0..<1500 {
            var history = History(
                cluster: cluster, chance: SeededGenerator(seed: seed), crash: crash, inSyncMin: inSyncMin)
            for step: Int64 in 0..<120 {
                let before = try history.cluster.partition("t")
                try history.step(atMs: step * 5000)
                let (state, committed) = (try history.cluster.partition("t"), history.committed)
                guard state.leader != .none, state.leaderEpoch != before.leaderEpoch else { continue }
                if before.leader == .none, !committed.isEmpty { elections += 1 }
                let kept = history[state.leader].shares(with: committed)
                if kept < committed.count {
                    let isGone = history.replicas.allSatisfy {
                        !$0.isUp || $0.shares(with: committed) <= kept
                    }
                    #expect(
                        crash == .cachingMachine && isGone && state.uncleanEpoch == state.leaderEpoch,
                        "seed \(seed): \(state.leader) lacks some of \(committed); ELR \(before.eligibleLeaders), unclean \(before.uncleanEpoch?.value ?? -1), \(history.replicas)"
                    )
                    break
                }
                history.beginLeading(state)
            }
        }
        #expect(elections > 100)
    }
}
