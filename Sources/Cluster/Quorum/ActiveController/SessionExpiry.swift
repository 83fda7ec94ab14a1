import BrokerRuntime
import Controller
import Coordination
import HashTreeCollections
import Metadata
import MetadataLog
import Peers
import Vocabulary

/// Tracks the sessions of ZooKeeper clients and brokers, and closes them on request or when they time out.
final class SessionExpiry: ControllerPart {
    /// `broker` forwarded the client's request, and is nil if the session expired.
    private typealias Closing = (id: Int64, broker: BrokerID?, requester: Asker)

    /// Approximate limit of ephemeral znodes removed per turn. Applying them delays every node's heartbeats.
    private static let removalsMax: Int = 2000

    let proposer: Proposer
    private var tracker: SessionTracker = SessionTracker()
    private var closing: Queue<Closing> = Queue()
    /// Sessions that are losing their znodes in batches. The log shows them as moved to no broker.
    private var detached: Set<Int64> = []
    /// More sessions are closed once the log is applied up to here.
    private var closedTo: Offset = 0
    private var lastTurn: Instant = Instant(nanoseconds: 0)

    init(_ proposer: Proposer) { self.proposer = proposer }

    var waiting: [Asker] { closing.elements.map(\.requester) }
    var nextWake: Instant { tracker.nextDeadline ?? .distantFuture }

    /// Every client gets a full timeout to find the new leader.
    func activate() {
        (tracker, lastTurn) = (SessionTracker(state.coordination.sessions.values, at: now), now)
        detached = Set(state.coordination.sessions.values.lazy.filter { $0.broker == .none }.map(\.id))
        for id in detached.sorted() {
            forget(id)
            closing.append((id, nil, .nobody))
        }
    }

    func track(_ session: Session) { tracker.add(session.id, timeoutMs: session.timeoutMs, at: now) }
    func isTracked(_ id: Int64) -> Bool { tracker.contains(id) }
    func renew(_ id: Int64) { tracker.heard(id, at: now) }
    func forget(_ id: Int64) { tracker.remove(id) }

    /// A leader whose process or machine was paused received no heartbeats, which must not expire any session.
    func extendAfterStall() {
        let stallMs = max(200, min(2000, state.coordinationSettings.sessionTimeoutMinMs / 4))
        if lastTurn.adding(milliseconds: stallMs) < now { tracker.restart(at: now) }
        lastTurn = now
    }

    func advance() {
        for id in tracker.takeExpired(at: now) {
            turn.log(.info, "A session expired.", [("session.id", hex(id))])
            closing.append((id, nil, .nobody))
        }
        closeQueued()
    }

    func expireEarly(_ id: Int64) {
        forget(id)
        closing.append((id, nil, .nobody))
        closeQueued()
    }

    /// Decides a client's command, and tracks the session if the command creates or resumes one.
    func decide(_ command: CoordinationCommand, for requester: Asker) {
        if case .moveSession(let id, _, _, _) = command, detached.contains(id) {
            return carryOut(.refuse(.sessionExpired), for: requester)
        }
        carryOut(proposer.decide(command), for: requester)
    }

    private func carryOut(
        _ decision: CoordinationDecision, records: [MetadataRecord] = [], for requester: Asker
    ) {
        switch decision {
        case .commit(let transaction, let reply):
            proposer.propose(transaction, records: records)
            if case .session(let session) = reply { track(session) }
            proposer.respondWhenApplied(to: requester, .coordination(.success(reply)))
        case .answer(let reply):
            if case .session(let session) = reply { track(session) }
            proposer.respondWhenConfirmed(to: requester, .coordination(.success(reply)))
        case .refuse(let error): proposer.respondWhenConfirmed(to: requester, .coordination(.failure(error)))
        }
    }

    func close(_ id: Int64, through broker: BrokerID?, for requester: Asker) {
        let isLarge = state.coordination.tree.ephemeralCount(of: id) > Self.removalsMax
        if isLarge { closing.append((id, broker, requester)) } else { closeNow((id, broker, requester)) }
    }

    /// Removes the session's ephemeral znodes. If it is a broker's, the same transaction fences the broker.
    private func closeNow(_ session: Closing) {
        // The lookup needs the broker's znode, which the decision removes.
        let owner = state.metadata.image.nodesByID.first {
            !$0.isFenced && state.session(of: $0.id) == session.id
        }
        let decision = proposer.decide(.closeSession(id: session.id, broker: requiredBroker(of: session)))
        guard case .commit = decision else { return carryOut(decision, for: session.requester) }
        forget(session.id)
        detached.remove(session.id)
        let fencing = owner.flatMap {
            try? state.metadata.decide(.fenceBroker($0.id, epoch: $0.epoch), at: turn.now.timestamp)
        }
        carryOut(decision, records: fencing?.records ?? [], for: session.requester)
    }

    /// A session with too many ephemeral znodes for one turn first loses them in batches.
    private func closeQueued() {
        guard !closing.isEmpty, state.applied >= closedTo else { return }
        var removals = 0
        for _ in 0..<closing.count where removals < Self.removalsMax {
            guard let session = closing.popFirst() else { break }
            if session.broker == nil, tracker.contains(session.id) { continue }  // The client reconnected.
            let known = state.coordination.sessions[session.id]
            let mayClose = requiredBroker(of: session) == nil || session.broker == known?.broker
            let count = state.coordination.tree.ephemeralCount(of: session.id)
            proposer.beginCommand()
            if known == nil || !mayClose || count <= Self.removalsMax {
                closeNow(session)
                removals += count + 8
            } else {
                if let known { detach(known) }
                removals += removeEphemerals(of: session.id)
                closing.append(session)
            }
        }
        if removals > 0 { closedTo = proposer.nextOffset }
    }

    /// Only the session's broker may begin to close it. From then on, it has none.
    private func requiredBroker(of session: Closing) -> BrokerID? {
        detached.contains(session.id) ? nil : session.broker
    }

    /// No controller may resume a session that has lost some of its znodes.
    private func detach(_ session: Session) {
        let move = CoordinationCommand.moveSession(
            id: session.id, password: session.password, timeoutMs: session.timeoutMs, broker: .none)
        if proposer.proposeIfAccepted(move) { detached.insert(session.id) }
    }

    private func removeEphemerals(of session: Int64) -> Int {
        var bytes = 0
        let paths = state.coordination.tree.someEphemeralPaths(of: session, limit: Self.removalsMax).prefix {
            path in
            defer { bytes += path.utf8.count + 16 }
            return bytes < state.coordinationSettings.frameBytesMax / 2
        }
        // If one of them is already being deleted, a later turn finds the rest.
        proposer.proposeIfAccepted(
            .multi(paths.map { .delete(path: $0, version: -1) }, by: .cluster(through: config.nodeID)))
        return paths.count
    }
}
