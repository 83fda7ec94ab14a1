import BrokerRuntime
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Removes stalled followers from the ISRs that this broker leads, long before `replica.lag.time.max.ms`.
///
/// It visits only partitions with uncommitted records, and does no I/O, so a hung disk cannot delay it.
package final class ISRMonitor: LoopService {
    private static let intervalMs: Int64 = 100
    /// Lengthens the interval when very many partitions are busy.
    private static let partitionsPerMs: Int = 50

    private let loop: ControlEnvironment
    private let isr: ISRProposer
    private var watched: Set<TopicIDPartition> = []
    private var stalls: CommitStalls = CommitStalls()
    private var demotions: [BrokerID: Demotion] = [:]
    private var warnings: [BrokerID: RepeatedLine] = [:]
    private var currentIntervalMs: Int64 = 0
    private var nextCheck: Instant = Instant(nanoseconds: 0)

    package init(loop: ControlEnvironment, isr: ISRProposer) {
        self.loop = loop
        self.isr = isr
    }

    var nextWake: Instant? { loop.image.brokers.count > 1 ? nextCheck : nil }

    func advance() {
        if demotions != loop.image.demotions {
            demotions = loop.image.demotions
            for partition in loop.schedule.partitions(where: \.leadership.isLed) {
                if let state = loop.image.partitions[partition.key] {
                    loop.excludeDemoted(from: partition, state)
                }
            }
        }
        guard loop.now >= nextCheck else { return }
        if loop.now.milliseconds(since: nextCheck) > NodeHealth.pauseMs / 2 { stalls = CommitStalls() }
        for directory in loop.directories { watched.formUnion(directory.disk.awaitingCommit.take()) }
        let intervalMs = watched.isEmpty ? NodeHealth.tickMs : Int64(watched.count / Self.partitionsPerMs)
        let elapsedMs = exchange(&currentIntervalMs, with: max(Self.intervalMs, intervalMs))
        nextCheck = loop.now.adding(milliseconds: currentIntervalMs)
        if !watched.isEmpty { check(afterMs: elapsedMs) }
    }

    private func check(afterMs elapsedMs: Int64) {
        var waits = TrafficHistory.Sample()
        var sampled: [(partition: Partition, epoch: LeaderEpoch?)] = []
        for key in watched.sorted() {
            let partition = loop.schedule.partition(key)
            let positions = partition?.isrPositions
            if let positions { stalls.observe(positions, of: key, at: loop.now) } else { stalls.forget(key) }
            for id in positions?.awaitedFollowers ?? [] { waits.followerWaitMs[id, default: 0] += elapsedMs }
            if let partition { sampled.append((partition, positions?.epoch)) } else { watched.remove(key) }
        }
        loop.broker.metrics.history.add(waits, endingAt: loop.turn.now.timestamp, durationMs: 0)
        loop.broker.health.suspect(stalls.slowFollowers(at: loop.now))
        let limitMs = loop.configs[ReplicationProperties.stallTimeMaxMs]
        let isEnabled = limitMs > 0 && !Canary.keepsStalledFollower.isChosen
        let unreachable = loop.broker.health.unreachable
        for (partition, epoch) in sampled {
            let found = stalls.stalls(of: partition.key, at: loop.now, limitMs: limitMs) {
                unreachable.contains($0) || demotions[$0]?.impairsService == true
            }
            act(on: isEnabled ? found : [], of: partition, in: epoch)
        }
    }

    private func act(on found: [CommitStalls.Stall], of partition: Partition, in epoch: LeaderEpoch?) {
        for stall in found where stall.id == .none {
            partition.disk.fsyncs.noteLeaderStall(ms: stall.durationMs)
        }
        let (proposal, isDueAgain, wake) = partition.checkISR(
            stalled: found.map(\.id), in: epoch, at: loop.now)
        loop.wake(wake, for: partition)
        if !isDueAgain {
            watched.remove(partition.key)
            stalls.forget(partition.key)
        }
        guard let proposal else { return }
        isr.add(proposal)
        for stall in found where stall.id != .none && !proposal.isr.contains(where: { $0.broker == stall.id })
        {
            guard let count = warnings[stall.id, default: RepeatedLine()].occurred(at: loop.now) else {
                continue
            }
            loop.log(
                .warning, "A follower holds back commits; removing it from the ISR.",
                partition.id.logFields + [
                    ("broker.id", "\(stall.id)"), ("stalled.ms", "\(stall.durationMs)"),
                    ("count", "\(count)"),
                ])
        }
    }
}

extension ISRPositions {
    /// The followers that hold back the high watermark, unless the leader does so too.
    var awaitedFollowers: [BrokerID] {
        let lowest = members.lazy.map(\.position).min()
        if members.contains(where: { $0.id == .none && $0.position == lowest }) { return [] }
        return members.compactMap { $0.position == lowest && $0.hasReported ? $0.id : nil }
    }
}

extension ControlEnvironment {
    /// Tells a leader replica which followers the controller would not admit to its ISR.
    func excludeDemoted(from partition: Partition, _ state: PartitionState) {
        partition.setExcludedFollowers(state.replicas.filter { image.isExcludedFromISR($0, of: state) })
    }
}
