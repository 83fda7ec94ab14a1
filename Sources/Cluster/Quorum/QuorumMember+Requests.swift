package import BrokerRuntime
import Consensus
import Controller
package import Coordination
package import Metadata
import MetadataLog
package import Peers
import Vocabulary

/// Requests of this broker's other loops that are not answered yet.
struct QuorumRequests {
    /// The most bytes of what one request of a client wants changed. What it comes to is one batch, which has to reach every broker
    /// while heartbeats wait behind it.
    static let commandBytesMax = 1 << 20
    /// Of all that clients want changed and that is not answered yet.
    static let waitingBytesMax = 64 << 20

    var commandBytes = 0
    var transfers = PendingTransfers()
    /// Operators who wait for the snapshot in the making, and for one that begins after it.
    var snapshotWishes: [UInt64] = []
    var nextSnapshotWishes: [UInt64] = []
}

/// What the control loop, operators and Kafka clients want of the quorum.
extension QuorumMember {
    package func handle(_ request: QuorumRequest) {
        switch request {
        case .command(let id, let command): submit(command, id)
        case .join(let broker): join(broker)
        case .leave: membership.leave()
        case .admin(let id, .transferLeadership(let target)):
            requests.transfers.begin(id, from: replica.leader?.id, to: target)
            questions.ask(.quorum(.transferLeadership(to: target)), for: .admin(id: id))
        case .admin(let id, .snapshot): wishSnapshot(id)
        case .admin(let id, .enrollment(let command)): submit(.nodes(.enrollment(command)), forAdmin: id)
        case .admin(let id, .discardDirectories(let broker, let epoch, let directories)):
            submit(.failDirectories(broker, epoch: epoch, directories: directories), forAdmin: id)
        case .diskFailed(let why): replica.fail(why)
        }
        settle()
    }

    // MARK: - Metadata

    private func submit(_ command: MetadataCommand, _ id: UInt64) {
        guard command.isOfClients else { return questions.ask(.metadata(command), for: .control(id: id, bytes: 0)) }
        let bytes = command.encode().count
        var refusal: MetadataError?
        if bytes > QuorumRequests.commandBytesMax {
            refusal = MetadataError(
                .policyViolation,
                "The request changes \(bytes) bytes of metadata; the limit is \(QuorumRequests.commandBytesMax). "
                    + "Split it into smaller requests.")
        } else if requests.commandBytes + bytes > QuorumRequests.waitingBytesMax {
            refusal = MetadataError(.requestTimedOut, "Too many metadata changes are waiting for the quorum; try again.")
        }
        if let refusal { return tell(.commandEnded(id: id, .failure(refusal))) }
        requests.commandBytes += bytes
        questions.ask(.metadata(command), for: .control(id: id, bytes: bytes))
    }

    private func submit(_ command: MetadataCommand, forAdmin id: UInt64) {
        let asker = Asker.callback { [unowned self] outcome in
            switch outcome {
            case .metadata(.success): tell(.adminEnded(id: id, .success("")))
            case .metadata(.failure(let error)): tell(.adminEnded(id: id, .failure(AdminRefusal(error.message))))
            default: tell(.adminEnded(id: id, .failure(AdminRefusal(QuorumNews.noLeader.message))))
            }
        }
        questions.ask(.metadata(command), for: asker)
    }

    func commandEnded(_ id: UInt64, bytes: Int, _ outcome: PeerAnswer.Outcome) {
        requests.commandBytes -= bytes
        if case .metadata(let outcome) = outcome { return tell(.commandEnded(id: id, outcome)) }
        tell(.commandEnded(id: id, .failure(QuorumNews.noLeader)))
    }

    // MARK: - Operators

    /// - Parameter completion: receives why the step failed, or nil.
    package func importZnodes(_ step: ImportStep, completion: @escaping (String?) -> Void) {
        let asker = Asker.callback { outcome in
            switch outcome {
            case .coordination(.success): completion(nil)
            case .coordination(.failure(let error)): completion("\(error)")
            default: completion(QuorumNews.noLeader.message)
            }
        }
        questions.ask(.coordination(.importStep(step, by: .cluster(through: config.nodeID))), for: asker)
        settle()
    }

    /// A linearizable read of the metadata.
    package func readImage(completion: @escaping (ClusterImage?) -> Void) {
        let asker = Asker.callback { [state] outcome in
            if case .fresh = outcome { completion(state.metadata.committed) } else { completion(nil) }
        }
        questions.ask(.readIndex, for: asker)
        settle()
    }

    func wishEnded(_ id: UInt64, _ outcome: PeerAnswer.Outcome) {
        if let result = requests.transfers.end(id, outcome, at: turn.now.instant) { tell(.adminEnded(id: id, result)) }
    }

    func reportAbandonedTransfers() {
        if let leader = replica.leader { requests.transfers.noteLeader(leader.id) }
        while let (id, result) = requests.transfers.takeResult(leader: replica.leader?.id, at: turn.now.instant) {
            tell(.adminEnded(id: id, result))
        }
    }

    /// An operator wants one, of this broker, that holds all that is applied now; answered when it is durable.
    private func wishSnapshot(_ id: UInt64) {
        if let why = replica.failure { return tell(.adminEnded(id: id, .failure(AdminRefusal(why)))) }
        if replica.snapshots.inMaking != nil { return requests.nextSnapshotWishes.append(id) }
        if state.applied > 0, state.applied == replica.snapshots.newest.end, !replica.snapshots.isReplacementDue {
            return tell(.adminEnded(id: id, .success("The snapshot at offset \(state.applied) is already current.")))
        }
        if let problem = replica.takeSnapshot(of: state) {
            return tell(.adminEnded(id: id, .failure(AdminRefusal(problem))))
        }
        requests.snapshotWishes.append(id)
    }

    func snapshotEnded(_ outcome: AdminDesk.Outcome) {
        for id in requests.snapshotWishes { tell(.adminEnded(id: id, outcome)) }
        let next = requests.nextSnapshotWishes
        (requests.snapshotWishes, requests.nextSnapshotWishes) = ([], [])
        for id in next { wishSnapshot(id) }
    }

    // MARK: - Kafka's APIs about the quorum

    /// - Parameter id: the cluster that a request is meant for, if it names one.
    package func rejection(ofClusterID id: String?) -> QuorumReply? {
        guard let id, id != clusterID else { return nil }
        return .refused(.inconsistentClusterId, "The cluster id in the request does not match this cluster's, \(clusterID).")
    }

    /// Puts a question to the quorum's leader, wherever it is.
    package func ask(_ question: QuorumQuestion, completion: @escaping (QuorumReply) -> Void) {
        questions.ask(.quorum(question), for: .kafka(completion))
        settle()
    }
}

extension MetadataCommand {
    /// Others are the brokers' own, and are asked for again until they come to pass.
    fileprivate var isOfClients: Bool {
        switch self {
        case .createTopics, .autoCreateTopics, .deleteTopics, .createPartitions, .alterConfigs, .incrementalAlterConfigs, .reassignPartitions, .electLeaders: true
        case .security(.bootstrapScram): false
        case .security, .balancer: true
        default: false
        }
    }
}
