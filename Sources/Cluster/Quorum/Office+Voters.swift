import BrokerRuntime
import Consensus
import Coordination
import Metadata
import Vocabulary

/// The quorum's own affairs: what it looks like, who belongs to it, who leads it.
extension Office {
    func decide(_ question: QuorumQuestion, for asker: Asker) {
        switch question {
        case .describe: holdUntilProved(asker, .quorum(.described(describe())))
        case .addVoter(let voter): change(asker, .addVoter(voter))
        case .updateVoter(let voter): change(asker, .updateVoter(voter))
        case .removeVoter(let key): change(asker, .removeVoter(key))
        case .transferLeadership(let id): transferLeadership(to: id, asker)
        case .nameObservers(let lines): nameObservers(lines, asker)
        }
    }

    private func describe() -> QuorumDescription {
        var voters: [QuorumDescription.Replica] = []
        var observers: [QuorumDescription.Replica] = []
        for replica in replica.raft.replicas {
            let described = QuorumDescription.Replica(
                key: replica.key, logEnd: replica.logEnd, lastHeard: wallClock(replica.lastHeard),
                lastCaughtUp: wallClock(replica.lastCaughtUp))
            if replica.isVoter { voters.append(described) } else { observers.append(described) }
        }
        return QuorumDescription(
            leader: replica.me.id, term: replica.raft.term, highWatermark: replica.raft.committed, voters: voters, observers: observers,
            set: replica.raft.voters)
    }

    private func wallClock(_ instant: Instant?) -> Timestamp {
        guard let instant else { return .none }
        return Timestamp(milliseconds: turn.now.timestamp.milliseconds - (turn.now.instant - instant) / 1_000_000)
    }

    // MARK: - One change at a time

    private func change(_ asker: Asker, _ event: RaftEvent) {
        guard voterChange == nil else {
            return holdUntilProved(asker, .quorum(.refused(.requestTimedOut, "Another voter change is in progress; try again.")))
        }
        voterChange = asker
        replica.step(event)
    }

    @_optimize(none)
    func voterChangeEnded(_ outcome: VoterChangeOutcome) {
        guard let asker = voterChange else { return }
        voterChange = nil
        let reply: QuorumReply =
            switch outcome {
            case .done: .done
            case .busy:
                .refused(.requestTimedOut, "Another voter change is in progress, or the leader was just elected; try again.")
            case .timedOut: .refused(.requestTimedOut, "The new voter did not catch up in time.")
            case .alreadyVoter: .refused(.duplicateVoter, "That broker is already a voter.")
            case .unknownVoter: .refused(.voterNotFound, "No voter has that broker id and directory id.")
            case .notLeader: .refused(.notController, "This broker is no longer the quorum leader; try again.")
            case .lastVoter: .refused(.invalidRequest, "The last voter cannot be removed.")
            case .quorumAtRisk:
                .refused(
                    .invalidRequest,
                    "The change would leave the quorum without a reachable majority. Start the stopped voters first.")
            }
        guard let id = unregistering.take() else { return answer(asker, .quorum(reply)) }
        if case .refused(let code, let message) = reply {
            answer(asker, .metadata(.failure(MetadataError(code, "Cannot remove broker \(id) from the voters. \(message)"))))
        } else if state.metadata.image.node(id) == nil {
            answer(asker, .metadata(.success(.done)))
        } else {
            enqueue(.unregisterBroker(id), for: asker)
        }
    }

    /// A stopped broker loses its vote first, or it would count against every majority. A running one still votes.
    @_optimize(none)
    func unregister(_ id: BrokerID, for asker: Asker) {
        guard let voter = replica.voters.voter(id), voter.key != replica.me, brokerSession(id) == nil else {
            return enqueue(.unregisterBroker(id), for: asker)
        }
        guard voterChange == nil else {
            let error = MetadataError(.requestTimedOut, "Another voter change is in progress; try again.")
            return holdUntilProved(asker, .metadata(.failure(error)))
        }
        unregistering = id
        change(asker, .removeVoter(voter.key))
    }

    @_optimize(none)
    private func transferLeadership(to id: BrokerID?, _ asker: Asker) {
        var target: ReplicaKey?
        if let id {
            guard let voter = replica.raft.voters.voter(id) else {
                return holdUntilProved(asker, .quorum(.refused(.voterNotFound, "Broker \(id) is not a voter.")))
            }
            if voter.key == replica.me { return holdUntilProved(asker, .quorum(.done)) }
            target = voter.key
        }
        guard replica.voters.voters.count > 1 else {
            return holdUntilProved(asker, .quorum(.refused(.invalidRequest, "The quorum has no other voter.")))
        }
        guard transfer == nil else {
            return holdUntilProved(asker, .quorum(.refused(.requestTimedOut, "A leadership transfer is already in progress.")))
        }
        handOver(to: target, for: asker)
    }

    /// To the voter that has most of the log, where none is named.
    func handOver(to target: ReplicaKey? = nil, for asker: Asker) {
        transfer = asker
        flush()
        replica.step(.transferLeadership(to: target))
    }

    func transferEnded(_ isDone: Bool) {
        guard let asker = transfer else { return }
        transfer = nil
        let reply: QuorumReply =
            isDone ? .done : .refused(.requestTimedOut, "The leadership transfer timed out. Check that another voter is running and caught up.")
        answer(asker, .quorum(reply))
    }

    // MARK: - The znode

    /// Keeps the quorum's members where ZooKeeper's clients look for them.
    func publishVoters() {
        guard publishedVoters != replica.voters else { return }
        publishedVoters = replica.voters
        let text = QuorumConfig.text(replica.voters, observers, zxid: nextZxid)
        let operation = ZnodeOperation.setData(path: QuorumConfig.path, data: Array(text.utf8), version: -1)
        let decision = state.coordination.decide(
            .write(operation, by: .cluster(through: config.nodeID)), zxid: nextZxid, at: turn.now.timestamp)
        if case .commit(let transaction, _) = decision { propose(transaction) }
    }

    /// Brokers without a vote observe by themselves; the znode tells of those that ZooKeeper's tools named.
    private func nameObservers(_ lines: [ServerLine], _ asker: Asker) {
        guard lines.reduce(0, { $0 + $1.text.utf8.count }) < QuorumConfig.observersBytesMax else {
            return holdUntilProved(asker, .quorum(.refused(.invalidRequest, "The list of observers is too long.")))
        }
        observers = lines
        publishedVoters = nil
        publishVoters()
        holdUntilApplied(asker, .quorum(.done))
    }
}
