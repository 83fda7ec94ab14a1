import BrokerRuntime
import Configuration
import Consensus
import Controller
import Coordination
import CoreProperties
import Metadata
import MetadataLog
import Vocabulary

/// The maintenance that the controller does at intervals.
final class PeriodicTasks: ControllerPart {
    let proposer: Proposer
    private let commands: MetadataCommands
    private var nextZnodeSweep: Instant = .distantFuture
    private var nextBalance: Instant = .distantFuture
    private var nextTokenSweep: Instant = .distantFuture
    /// The offset of the metadata that `growTopics` saw last.
    private var grownAt: Offset?

    init(_ proposer: Proposer, _ commands: MetadataCommands) {
        self.proposer = proposer
        self.commands = commands
    }

    var nextWake: Instant { min(nextZnodeSweep, nextBalance) }

    func activate() {
        nextZnodeSweep = now.adding(milliseconds: state.coordinationSettings.containerCheckMs)
        if config.quorum.leaderBalanceMs > 0 {
            nextBalance = now.adding(milliseconds: config.quorum.leaderBalanceMs)
        }
        nextTokenSweep = now
    }

    func advance() {
        removeExpiredZnodes()
        electPreferredLeaders()
        growTopics()
        removeExpiredTokens()
    }

    /// Empty containers, and znodes whose TTL has passed.
    private func removeExpiredZnodes() {
        guard nextZnodeSweep <= now else { return }
        nextZnodeSweep = now.adding(milliseconds: state.coordinationSettings.containerCheckMs)
        let due = state.coordination.nodesDue(
            at: turn.now.expiryTime, history: turn.clockHistory, limit: 1000)
        // More may be waiting.
        if due.count == 1000 { nextZnodeSweep = min(nextZnodeSweep, now.adding(milliseconds: 200)) }
        for path in due {
            proposer.beginCommand()
            proposer.proposeIfAccepted(.deleteContainer(path: path))
        }
    }

    private func electPreferredLeaders() {
        guard nextBalance <= now else { return }
        nextBalance = now.adding(milliseconds: config.quorum.leaderBalanceMs)
        commands.enqueue(.electLeaders(nil, unclean: false), for: .nobody)
    }

    private func growTopics() {
        guard context.pacing.nextGrowthCheck <= now, grownAt != state.metadata.image.lastOffset else {
            return
        }
        context.pacing.nextGrowthCheck = now.adding(milliseconds: 1000)
        grownAt = state.metadata.image.lastOffset
        let records = state.metadata.growTopics()
        if records.isEmpty { return }
        turn.log(.info, "Bringing topics to their full replication.", [("records", "\(records.count)")])
        proposer.beginCommand()
        proposer.propose(records: records)
    }

    /// Sets no timer: heartbeats wake the loop often enough, and an expired token is refused even before it is removed.
    private func removeExpiredTokens() {
        guard nextTokenSweep <= now, turn.now.expiryTime > 0 else { return }
        let intervalMs = state.metadata.configs[NodeProperties.delegationTokenExpiryCheckIntervalMs]
        nextTokenSweep = now.adding(milliseconds: Int64(min(intervalMs, Int(Int32.max))))
        let records = state.metadata.removeExpiredTokens(at: turn.now.expiryTime, history: turn.clockHistory)
        if records.isEmpty { return }
        if records.count == Controller.recordsPerBatchMax { nextTokenSweep = now }
        turn.log(.info, "Removing expired delegation tokens.", [("tokens", "\(records.count)")])
        proposer.beginCommand()
        proposer.propose(records: records)
    }

    /// Kafka's tools find a stopped voter only by its offset, because Kafka's idle leader writes twice a second (KIP-835).
    /// One empty entry per outage has the same result.
    func advancePastSilentVoters() {
        let timeoutMs = config.quorum.electionTimeoutMs
        guard context.pacing.nextSilentVoterCheck <= now else { return }
        context.pacing.nextSilentVoterCheck = now.adding(milliseconds: timeoutMs / 4)
        let voters = replica.raft.replicas.filter(\.isVoter)
        let responding = voters.count { now < $0.lastHeard.adding(milliseconds: timeoutMs / 2) }
        guard responding * 2 > voters.count,
            voters.contains(where: {
                $0.logEnd == proposer.nextOffset && $0.lastHeard.adding(milliseconds: timeoutMs) < now
            })
        else { return }
        proposer.beginCommand()
        proposer.propose(records: [])
    }
}
