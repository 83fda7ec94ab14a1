import BrokerRuntime
import Consensus
import Coordination
import HashTreeCollections
import Metadata
import Vocabulary

/// A session on its way out.
struct ClosingSession {
    let id: Int64
    /// Through which its client asked; nil: the leader itself closes it.
    let broker: BrokerID?
    let asker: Asker
}

/// Znodes and their sessions, as the leader decides on them.
extension Office {
    func decide(_ command: CoordinationCommand, for asker: Asker) {
        // With a broker's session the broker is fenced too.
        if case .closeSession(let id, let broker) = command {
            if state.coordination.tree.ephemeralCount(of: id) <= Self.removalsMax {
                return closeSession(id, by: broker, for: asker)
            }
            return closing.append(ClosingSession(id: id, broker: broker, asker: asker))
        }
        switch state.coordination.decide(command, zxid: nextZxid, at: turn.now.timestamp) {
        case .commit(let transaction, let reply):
            propose(transaction)
            track(reply)
            holdUntilApplied(asker, .coordination(.success(reply)))
        case .answer(let reply):
            track(reply)
            holdUntilProved(asker, .coordination(.success(reply)))
        case .refuse(let error): holdUntilProved(asker, .coordination(.failure(error)))
        }
    }

    /// A session begins, or its client is back.
    private func track(_ reply: CoordinationReply) {
        guard case .session(let session) = reply else { return }
        tracker.add(session.id, timeoutMs: session.timeoutMs, at: turn.now.instant)
    }

    /// Ends a session: its ephemeral znodes go, and where it is a broker's the broker is fenced by the same transaction.
    /// - Parameter broker: through which its client asked; nil: the leader itself does.
    func closeSession(_ id: Int64, by broker: BrokerID?, for asker: Asker) {
        // Looked up before it is decided that its znode goes.
        let member = registration(session: id)
        switch state.coordination.decide(.closeSession(id: id, broker: broker), zxid: nextZxid, at: turn.now.timestamp) {
        case .commit(let transaction, let reply):
            tracker.remove(id)
            propose(facts: member.map(fencing) ?? [], with: transaction)
            holdUntilApplied(asker, .coordination(.success(reply)))
        case .answer(let reply): holdUntilProved(asker, .coordination(.success(reply)))
        case .refuse(let error): holdUntilProved(asker, .coordination(.failure(error)))
        }
    }

    /// Nobody listens where the broker did: its session need not run out.
    func processEnded(of id: BrokerID) {
        guard isServing, let session = brokerSession(id), tracker.contains(session) else { return }
        tracker.remove(session)
        turn.log(.warning, "A broker refuses connections; ending its session early.", [("broker.id", "\(id)")])
        closing.append(ClosingSession(id: session, broker: nil, asker: .nobody))
        closeSessions()
    }

    /// Nodes that go with sessions in a turn, about: whoever applies that is held up by them, the leader's heartbeats too.
    private static var removalsMax: Int { 2000 }

    /// Closes some of the sessions that are to be closed, once the last ones are applied. One with more nodes than a turn may remove loses
    /// them in pieces first.
    func closeSessions() {
        guard !closing.isEmpty, state.applied >= closedTo else { return }
        var removals = 0
        for _ in 0..<closing.count where removals < Self.removalsMax {
            guard let session = closing.popFirst() else { break }
            if session.broker == nil, tracker.contains(session.id) { continue }  // Its client is back.
            let known = state.coordination.sessions[session.id]
            let isItsOwn = session.broker == nil || session.broker == known?.broker
            let count = state.coordination.tree.ephemeralCount(of: session.id)
            beginCommand()
            if known == nil || !isItsOwn || count <= Self.removalsMax {
                closeSession(session.id, by: session.broker, for: session.asker)
                removals += count + 8
            } else {
                removals += removeEphemerals(of: session.id)
                closing.append(session)
            }
        }
        if removals > 0 { closedTo = nextOffset }
    }

    private func removeEphemerals(of session: Int64) -> Int {
        var bytes = 0
        let paths = state.coordination.tree.someEphemeralPaths(of: session, limit: Self.removalsMax).prefix { path in
            defer { bytes += path.utf8.count + 16 }
            return bytes < config.zookeeper.frameBytesMax / 2
        }
        let decision = state.coordination.decide(
            .multi(paths.map { .delete(path: $0, version: -1) }, by: .cluster(through: config.nodeID)), zxid: nextZxid,
            at: turn.now.timestamp)
        // Where one of them is going already another turn finds the rest.
        if case .commit(let transaction, _) = decision { propose(transaction) }
        return paths.count
    }

    /// Containers that are empty and nodes whose time is over.
    func sweep() {
        for path in state.coordination.nodesDue(at: turn.now.expiryTime, limit: 1000) {
            beginCommand()
            let decision = state.coordination.decide(.deleteContainer(path: path), zxid: nextZxid, at: turn.now.timestamp)
            if case .commit(let transaction, _) = decision { propose(transaction) }
        }
    }
}
