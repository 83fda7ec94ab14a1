import BrokerRuntime
package import Metadata
import Partitions
import Vocabulary

/// Sends the ISR changes of local leaders to the controller, and applies its responses (KIP-497).
package final class ISRProposer: LoopService {
    /// The controller decides a command on the Raft thread, while heartbeats wait.
    private static let proposalsPerCommand: Int = 1000

    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let roles: ReplicaRoles
    private let mover: LogMover
    private var queued: [PartitionProposal] = []

    package init(loop: ControlEnvironment, controller: ControllerClient, roles: ReplicaRoles, mover: LogMover)
    {
        self.loop = loop
        self.controller = controller
        self.roles = roles
        self.mover = mover
    }

    package func add(_ proposal: PartitionProposal) { queued.append(proposal) }

    /// Sends the proposals of a turn, in few commands.
    package func advance() {
        queued += roles.takeHandoverProposals()
        if queued.isEmpty { return }
        let all = queued
        queued = []
        for start in stride(from: 0, to: all.count, by: Self.proposalsPerCommand) {
            propose(Array(all[start...].prefix(Self.proposalsPerCommand)))
        }
    }

    private func propose(_ proposals: [PartitionProposal]) {
        submit(proposals) { [unowned self] results, wasRetried in
            var uncertain: [PartitionProposal] = []
            for (proposal, result) in zip(proposals, results) {
                if wasRetried, result.error == .ineligibleReplica {
                    uncertain.append(proposal)
                } else {
                    handle(result, to: proposal)
                }
            }
            if !uncertain.isEmpty { withdraw(uncertain) }
        }
    }

    /// An earlier attempt can still arrive on an old connection, and be granted once the follower is eligible.
    /// Proposing the ISR without the new members bumps the partition epoch, which rules that out. Until then
    /// they hold back the high watermark.
    @_optimize(none)
    private func withdraw(_ proposals: [PartitionProposal]) {
        let withdrawals = proposals.map { proposal in
            let current =
                loop.image.partition(proposal.partition.topic, proposal.partition.partition)?.isr ?? []
            var withdrawal = proposal
            withdrawal.isr = proposal.isr.filter { current.contains($0.broker) }.map { ($0.broker, -1) }
            return withdrawal
        }
        submit(withdrawals) { [unowned self] results, _ in
            for (proposal, result) in zip(proposals, results) { handle(result, to: proposal) }
        }
    }

    /// - Parameter completion: receives one result per proposal. Not called after the broker has registered
    ///   again, when its partitions get new states anyway.
    private func submit(
        _ proposals: [PartitionProposal], isRetry: Bool = false,
        completion: @escaping ([PartitionResult], _ wasRetried: Bool) -> Void
    ) {
        let epoch = loop.brokerEpoch
        controller.submit(.alterPartitions(loop.nodeID, epoch: epoch, proposals)) { [unowned self] outcome in
            if case .done(.partitionsAltered(let results)) = outcome { return completion(results, isRetry) }
            // It may have been granted, so the leader keeps waiting for the joining followers.
            if controller.shouldRetry(after: outcome, epoch: epoch) {
                submit(proposals, isRetry: true, completion: completion)
            }
        }
    }

    private func handle(_ result: PartitionResult, to proposal: PartitionProposal) {
        guard let partition = loop.schedule.partition(proposal.partition) else { return }
        if mover.isReplacing(partition) {
            return mover.afterReplacement { [unowned self] in handle(result, to: proposal) }
        }
        switch (result.error, result.state) {
        case (.none, let state?):
            // The end of a move has removed this replica, which the reconciler deletes.
            guard state.replicas.contains(loop.nodeID) else { return }
            roles.assign(state, to: partition)
            if Canary.acceptsStaleISRResponse.isChosen {
                loop.wake(partition.proposalRefused(proposal, at: loop.now), for: partition)
            }
        // A newer state is on its way here, and may be the grant of an earlier proposal.
        case (.invalidUpdateVersion, _), (.fencedLeaderEpoch, _): break
        // Only the controller can end the pause of the writes.
        case (.notController, _) where proposal.completesHandover:
            loop.after(ms: Handover.stallMs / 10) { [unowned self] in add(proposal) }
        default: loop.wake(partition.proposalRefused(proposal, at: loop.now), for: partition)
        }
    }
}
