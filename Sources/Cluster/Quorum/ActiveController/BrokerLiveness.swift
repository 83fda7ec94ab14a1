import BrokerRuntime
import Consensus
import Controller
import Coordination
import HashTreeCollections
import Metadata
import MetadataLog
import Peers
import Vocabulary

/// Registers brokers, and keeps their sessions alive for as long as they send heartbeats.
final class BrokerLiveness: ControllerPart {
    /// A limit for very long session timeouts.
    private static let unconfirmedWaitMaxMs: Int64 = 10_000

    let proposer: Proposer
    private let sessions: SessionExpiry
    private let znodes: ClusterZnodes
    /// Brokers that have not contacted this controller yet.
    private var unconfirmed: [BrokerID] = []
    /// Brokers that have returned with empty storage, and wait to register.
    private var emptied: Set<BrokerID> = []
    private var unconfirmedDeadline: Instant = Instant(nanoseconds: 0)

    init(_ proposer: Proposer, _ sessions: SessionExpiry, _ znodes: ClusterZnodes) {
        self.proposer = proposer
        self.sessions = sessions
        self.znodes = znodes
    }

    func activate() {
        unconfirmed = state.metadata.image.brokersByID.filter { !$0.isFenced }.map(\.id)
        unconfirmedDeadline = now.adding(milliseconds: Self.unconfirmedWaitMaxMs)
    }

    /// The response waits for no entry, only for proof that this node still led: a later leader restarts all timeouts.
    func heartbeat(_ ids: [Int64], for requester: Asker) {
        for id in ids { sessions.renew(id) }
        unconfirmed.removeAll { state.session(of: $0).map(ids.contains) ?? true }
        proposer.respondAfterRead(to: requester, .fresh, index: 0)
    }

    /// The broker's process is gone, so there is no need to wait for the session timeout.
    func connectionRefused(by id: BrokerID) {
        guard let session = state.session(of: id), sessions.isTracked(session) else { return }
        turn.log(
            .warning, "A broker refuses connections; ending its session early.", [("broker.id", "\(id)")])
        sessions.expireEarly(session)
    }

    /// Proposes the broker's session, znode and registration in one batch. The broker epoch is the znode's czxid,
    /// without the shift of imports: `StorageGuard` compares it with offsets.
    func register(_ request: JoinAsk, for requester: Asker) {
        var new = request.broker
        // A sole voter must also check its logs before it leads, once other brokers may hold replicas.
        if state.metadata.image.brokers.keys.contains(where: { $0 != new.id }), new.id == config.nodeID {
            new.startsFenced = true
        }
        do throws(MetadataError) {
            try checkRoleChange(request)
            try checkDuplicate(of: new)
            new.epoch = nil
            // Validate before anything is proposed.
            _ = try state.metadata.decide(.registerBroker(new), at: turn.now.timestamp)
            unconfirmed.removeAll { $0 == new.id }
            if let old = state.session(of: new.id) {
                guard mayReplaceSession(for: request) else {
                    if request.startedEmpty { emptied.insert(new.id) }
                    // Its old session must outlast those of the dead brokers. The broker retries.
                    sessions.renew(old)
                    return context.respond(to: requester, .notLeader)
                }
                // No fencing: the registration decides whether a broker that restarts quickly keeps its leaderships.
                if proposer.proposeIfAccepted(.closeSession(id: old, broker: nil)) { sessions.forget(old) }
            }
            emptied.remove(new.id)
            let session = createSession(request)
            let path = BrokerZnodes.path(of: new)
            znodes.createParents(of: path)
            // A client may have created a znode at this path.
            znodes.delete(path)
            new.epoch = proposer.nextOffset.value + 1
            let decision = try state.metadata.decide(.registerBroker(new), at: turn.now.timestamp)
            let znode = znodes.creation(
                of: path, BrokerZnodes.registration(new, at: turn.now.timestamp), owner: session)
            proposer.propose(znode, records: decision.records)
            proposer.respondWhenApplied(to: requester, .joined(session: session.id, .success(decision.reply)))
        } catch {
            proposer.respondWhenConfirmed(to: requester, .joined(session: 0, .failure(error)))
        }
    }

    /// After a full outage every broker still looks alive. If the restarted ones registered first, they would leave the
    /// ISR to a dead one, which would end up as the only eligible leader. So they wait until it is fenced.
    /// Nor may they leave it to a broker that has lost its logs, so that one registers first.
    private func mayReplaceSession(for request: JoinAsk) -> Bool {
        unconfirmed.removeAll { state.metadata.image.broker($0)?.isFenced ?? true }
        emptied = emptied.filter { state.metadata.image.broker($0)?.isFenced == false }
        return unconfirmed.isEmpty && (request.startedEmpty || emptied.isEmpty) || now >= unconfirmedDeadline
    }

    /// A broker that was given a controller's node.id by mistake must not displace it while it restarts.
    private func checkRoleChange(_ request: JoinAsk) throws(MetadataError) {
        let id = request.broker.id
        guard !request.broker.isControllerOnly, let controller = state.metadata.image.controllers[id],
            !controller.directories.contains(request.metadataDirectory ?? replica.me.directory)
        else { return }
        throw MetadataError(
            .invalidRegistration,
            "node.id \(id) belongs to a controller-only node with other storage. Give this broker another node.id. "
                + "If that controller is permanently gone, run 'needletail cluster unregister \(id)' first.")
    }

    /// Directories serve one process at a time, so a broker with the same ones has restarted. A broker with others
    /// must wait until the old session expires.
    private func checkDuplicate(of new: NewBroker) throws(MetadataError) {
        guard let old = state.metadata.image.node(new.id), !old.isFenced, old.incarnation != new.incarnation
        else { return }
        guard state.session(of: new.id) != nil, Set(old.directories).isDisjoint(with: new.directories) else {
            return
        }
        throw MetadataError(
            .duplicateBrokerRegistration,
            "Another broker is registered with that broker id. If the broker was recently restarted with other directories, "
                + "this clears once its session has expired.")
    }

    private func createSession(_ request: JoinAsk) -> Session {
        let decision = proposer.decide(
            .createSession(
                timeoutMs: request.timeoutMs, password: request.password, broker: request.broker.id))
        guard case .commit(let transaction, .session(let session)) = decision else {
            invariantFailed("failed to create a broker session: \(decision)")
        }
        proposer.propose(transaction)
        sessions.track(session)
        return session
    }
}

extension ClusterState {
    /// The session that owns the node's znode.
    func session(of id: BrokerID) -> Int64? {
        let isController = metadata.image.controllers[id] != nil
        return coordination.ephemeralOwner(
            of: isController ? BrokerZnodes.path(ofController: id) : BrokerZnodes.path(id))
    }
}
