import BrokerRuntime
import Consensus
import Coordination
import HashTreeCollections
import Metadata
import Vocabulary

/// The brokers, as the leader sees them: who is let in, and the znodes in which they and the cluster show.
extension Office {
    /// Lets a broker in: its session, its znode and its registration, in one batch. The broker epoch is the znode's czxid,
    /// without the shift of imports: `StorageGuard` compares it with offsets.
    @_optimize(none)
    func letIn(_ ask: JoinAsk, for asker: Asker) {
        var new = ask.broker
        // A sole voter must also check its logs before it leads, once other brokers may hold replicas.
        if state.metadata.image.brokers.keys.contains(where: { $0 != new.id }), new.id == config.nodeID { new.startsFenced = true }
        do throws(MetadataError) {
            try checkRoleChange(ask)
            try checkDuplicate(of: new)
            new.epoch = nil
            _ = try state.metadata.decide(.registerBroker(new), at: turn.now.timestamp)  // Before anything is proposed.
            rollCall.heard(new.id)
            if let session = brokerSession(new.id), !rollCall.isComplete(state.metadata.image, at: turn.now.instant) {
                // Its old session must outlast those of the dead brokers. The broker retries.
                tracker.heard(session, at: turn.now.instant)
                return answer(asker, .notLeader)
            }
            if let session = brokerSession(new.id) { replaceSession(session) }
            let session = createSession(ask)
            let path = BrokerZnodes.path(of: new)
            makeParents(of: path)
            // A client may have made one of that name.
            if let deletion = delete(path) { propose(deletion) }
            new.epoch = nextOffset.value + 1
            let decision = try state.metadata.decide(.registerBroker(new), at: turn.now.timestamp)
            let znode = create(path, BrokerZnodes.registration(new, at: turn.now.timestamp), owner: session)
            propose(facts: decision.records, with: znode)
            holdUntilApplied(asker, .joined(session: session.id, .success(decision.reply)))
        } catch {
            holdUntilProved(asker, .joined(session: 0, .failure(error)))
        }
    }

    /// A broker that was given a controller's node.id by mistake must not displace it while it restarts.
    @_optimize(none)
    private func checkRoleChange(_ ask: JoinAsk) throws(MetadataError) {
        let id = ask.broker.id
        guard !ask.broker.isControllerOnly, let controller = state.metadata.image.controllers[id],
            !controller.directories.contains(ask.metadataDirectory ?? replica.me.directory)
        else { return }
        throw MetadataError(
            .invalidRegistration,
            "node.id \(id) belongs to a controller-only node with other storage. Give this broker another node.id. "
                + "If that controller is permanently gone, run 'needletail cluster unregister \(id)' first.")
    }

    /// The same directories can serve one process at a time, so a broker that has them is the one before, come back. One with others
    /// waits until the session of the one before has expired.
    @_optimize(none)
    private func checkDuplicate(of new: NewBroker) throws(MetadataError) {
        guard let old = state.metadata.image.node(new.id), !old.isFenced, old.incarnation != new.incarnation
        else { return }
        guard brokerSession(new.id) != nil, Set(old.directories).isDisjoint(with: new.directories) else {
            return
        }
        throw MetadataError(
            .duplicateBrokerRegistration,
            "Another broker is registered with that broker id. If the broker was recently restarted with other directories, "
                + "this clears once its session has expired.")
    }

    /// The broker's session before this one ends. What that means for its partitions its registration says, which follows: one that
    /// comes back at once need not hand over what it leads.
    private func replaceSession(_ id: Int64) {
        let decision = state.coordination.decide(
            .closeSession(id: id, broker: nil), zxid: nextZxid, at: turn.now.timestamp)
        guard case .commit(let transaction, _) = decision else { return }
        tracker.remove(id)
        propose(transaction)
    }

    private func createSession(_ ask: JoinAsk) -> Session {
        let decision = state.coordination.decide(
            .createSession(timeoutMs: ask.timeoutMs, password: ask.password, broker: ask.broker.id),
            zxid: nextZxid,
            at: turn.now.timestamp)
        guard case .commit(let transaction, .session(let session)) = decision else {
            invariantFailed("failed to create a broker session: \(decision)")
        }
        propose(transaction)
        tracker.add(session.id, timeoutMs: session.timeoutMs, at: turn.now.instant)
        return session
    }

    /// Decides a znode of the cluster's own.
    private func create(_ path: String, _ data: String?, owner: Session?) -> CoordinationTransaction? {
        let caller =
            owner.map { Caller(session: $0.id, broker: $0.broker, identities: [.superuser]) }
            ?? .cluster(through: config.nodeID)
        let operation = ZnodeOperation.create(
            path: path, data: data.map { Array($0.utf8) }, acl: .readOnly,
            kind: owner == nil ? .persistent : .ephemeral)
        switch state.coordination.decide(.write(operation, by: caller), zxid: nextZxid, at: turn.now.timestamp) {
        case .commit(let transaction, _): return transaction
        case .answer, .refuse(.nodeExists): return nil
        case .refuse(let error):
            turn.log(
                .error, "Failed to create an internal znode.",
                [("path", path), ("reason", "\(error)")])
            return nil
        }
    }

    /// Proposes the nodes above it that are missing.
    @_optimize(none)
    private func makeParents(of path: String) {
        var parent = ""
        for part in path.exact.split(separator: "/").dropLast() {
            parent += "/" + part
            if let transaction = create(parent, nil, owner: nil) { propose(transaction) }
        }
    }

    private func delete(_ path: String) -> CoordinationTransaction? {
        let caller = Caller.cluster(through: config.nodeID)
        let decision = state.coordination.decide(
            .write(.delete(path: path, version: -1), by: caller), zxid: nextZxid, at: turn.now.timestamp)
        guard case .commit(let transaction, _) = decision else { return nil }
        return transaction
    }

    /// The broker whose session that is, as long as its znode stands.
    func registration(session id: Int64) -> BrokerRegistration? {
        state.metadata.image.nodesByID.first { !$0.isFenced && brokerSession($0.id) == id }
    }

    /// What becomes true when a broker's session ends.
    func fencing(_ broker: BrokerRegistration) -> [MetadataRecord] {
        let decision = try? state.metadata.decide(.fenceBroker(broker.id, epoch: broker.epoch), at: turn.now.timestamp)
        return decision?.records ?? []
    }

    /// The session that holds the broker's znode.
    func brokerSession(_ id: BrokerID) -> Int64? {
        let isController = state.metadata.image.controllers[id] != nil
        return state.coordination.ephemeralOwner(of: isController ? BrokerZnodes.path(ofController: id) : BrokerZnodes.path(id))
    }

    // MARK: - The cluster's own znodes

    /// A cluster's first transaction.
    @_optimize(none)
    func formatIfNew() {
        guard state.metadata.image.clusterID == nil else { return }
        makeParents(of: BrokerZnodes.clusterID)
        let znode = create(BrokerZnodes.clusterID, BrokerZnodes.cluster(clusterID), owner: nil)
        do throws(MetadataError) {
            let features = FeatureRange.served.map { ($0.name, $0.name == MetadataVersion.feature ? config.quorum.initialMetadataVersion : $0.max) }
            let decision = try state.metadata.decide(.formatCluster(clusterID: clusterID, features: features), at: turn.now.timestamp)
            let hasSecurity = config.quorum.initialMetadataVersion >= MetadataVersion.security.rawValue
            let users = state.metadata.image.bootstrapRecords(for: hasSecurity ? bootstrapUsers : [])
            propose(facts: decision.records + users, with: znode)
        } catch {
            invariantFailed("a new cluster cannot be formatted: \(error)")
        }
    }

    /// The leader is the controller, and says so.
    func publishController(_ id: Int64) {
        guard state.coordination.ephemeralOwner(of: BrokerZnodes.controller) != id, turn.now.instant >= nextPublication,
            let session = state.coordination.sessions[id]
        else { return }
        if let deletion = delete(BrokerZnodes.controller) { propose(deletion) }
        let data = BrokerZnodes.controller(config.nodeID, term: replica.term, at: turn.now.timestamp)
        guard let creation = create(BrokerZnodes.controller, data, owner: session) else {
            nextPublication = turn.now.instant.adding(milliseconds: 1000)
            return
        }
        propose(creation)
    }
}
