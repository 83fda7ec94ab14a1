import BrokerRuntime
import Consensus
import MetadataLog
import Peers
import Vocabulary

/// Questions to the leader, wherever it is, and their answers.
///
/// An answer comes out by `takeAnswer` once this broker has applied what it rests on: who asked then finds it in the state here.
final class LeaderQuestions {
    private struct Kept {
        let question: PeerQuestion
        let asker: Asker
        /// When it gives up.
        let until: Instant
    }

    private let leadership: Leadership
    private let replica: LogReplica
    private let links: PeerLinks
    private let state: ClusterState
    private let turn: LoopTurn

    /// Begins anywhere: the leader may still answer what this broker asked before it was restarted, and that must find nobody.
    private var nextID: UInt64
    private var underWay = [UInt64: (asker: Asker, connection: UInt64)]()
    /// The connection that questions go on as long as it stands: on another one they would overtake each other.
    private var route: UInt64?
    /// Asked while no leader was known, or while there was no room on the way to it.
    private var unsent: [Kept] = []
    /// Answered, and what they rest on is not applied yet. Mostly in order.
    private var early: [(asker: Asker, answer: PeerAnswer)] = []
    private var ready = Queue<(asker: Asker, answer: PeerAnswer)>()

    /// How long a question waits for a leader to be known.
    private static let keptMs: Int64 = 5000

    init(_ leadership: Leadership, _ replica: LogReplica, _ links: PeerLinks, _ state: ClusterState, firstID: UInt64, turn: LoopTurn) {
        self.leadership = leadership
        self.replica = replica
        self.links = links
        self.state = state
        self.turn = turn
        nextID = firstID
    }

    // MARK: - Asking

    func ask(_ question: PeerQuestion, for asker: Asker) {
        ask(question, for: asker, until: turn.now.instant.adding(milliseconds: Self.keptMs))
    }

    private func ask(_ question: PeerQuestion, for asker: Asker, until: Instant) {
        if replica.failure != nil { return answer(asker, .notLeader) }
        if let controller = leadership.serving, !waitsForTransfer(question) { return controller.handle(question, for: asker) }
        // Who was asked by another broker passes nothing on: that one will learn who leads.
        if case .peer = asker, !replica.isLeading { return answer(asker, .notLeader) }
        if let link = findLink(), question.isUrgent || unsent.isEmpty && links.hasRoom(link) {
            defer { nextID &+= 1 }
            underWay[nextID] = (asker, link.connection.id)
            return links.send(.ask(id: nextID, question), on: link)
        }
        unsent.append(Kept(question: question, asker: asker, until: until))
    }

    /// The way to the leader: the one that questions went already, as long as it stands.
    private func findLink() -> PeerLink? {
        guard !replica.isLeading, let leader = replica.leader else { return nil }
        if let link = route.flatMap({ links[$0] }), link.key == leader, !link.connection.isClosing { return link }
        let link = links.link(to: leader)
        route = link?.connection.id
        return link
    }

    /// With the connection that they went on questions are lost, or their answers.
    func closed(_ connection: UInt64) { giveUp { $0 == connection } }

    /// The leader is this broker, or can be told something.
    var isLeaderInReach: Bool { leadership.isServing || findLink() != nil }

    /// While the leadership is handed over nothing is proposed: who takes it over must have all there is, or the others will not vote
    /// for it (thesis §3.10).
    private func waitsForTransfer(_ question: PeerQuestion) -> Bool {
        switch question {
        case .readIndex, .heard: false
        default: replica.raft.isTransferring
        }
    }

    /// What waited for a leader goes on, in its order.
    func askAgain() {
        let kept = unsent
        unsent = []
        for entry in kept { ask(entry.question, for: entry.asker, until: entry.until) }
    }

    /// Questions that wait for nothing but room on the way to the leader go on once there is some.
    func sendWhereThereIsRoom() {
        if !unsent.isEmpty, let link = findLink(), links.hasRoom(link) { askAgain() }
    }

    /// Another leads: what was under way to the one before may or may not have come to pass.
    func giveUpUnderWay() { giveUp { _ in true } }

    private func giveUp(_ isLost: (_ connection: UInt64) -> Bool) {
        let lost = underWay.compactMap { isLost($0.value.connection) ? $0.key : nil }.sorted()
        let askers = lost.compactMap { underWay.removeValue(forKey: $0)?.asker }
        for asker in askers { answer(asker, .notLeader) }
    }

    func expire() {
        guard unsent.contains(where: { $0.until <= turn.now.instant }) else { return }
        let expired = unsent.filter { $0.until <= turn.now.instant }
        unsent.removeAll { $0.until <= turn.now.instant }
        for entry in expired { answer(entry.asker, .notLeader) }
    }

    var nextExpiry: Instant? { unsent.map(\.until).min() }

    // MARK: - Answers

    /// The leader answered over the wire.
    func answered(_ id: UInt64, _ answer: PeerAnswer) {
        if let question = underWay.removeValue(forKey: id) { self.answer(question.asker, answer) }
    }

    /// Gives an answer to whoever waits: another broker at once, which waits itself until it has applied that much; ours when we have.
    func answer(_ asker: Asker, _ answer: PeerAnswer) {
        switch asker {
        // On the connection that the question came on, or not at all: who asked learns of its end.
        case .peer(let connection, let id): if let link = links[connection] { links.send(.answer(id: id, answer), on: link) }
        case .nobody: break
        case .membership(.heard): ready.append((asker, answer))  // It rests on no entry.
        case .client, .control, .kafka, .admin, .callback, .membership:
            if answer.index > state.applied { early.append((asker, answer)) } else { ready.append((asker, answer)) }
        }
    }

    private func answer(_ asker: Asker, _ outcome: PeerAnswer.Outcome) {
        answer(asker, PeerAnswer(outcome, index: state.applied))
    }

    /// More is applied: answers may have waited for that.
    func stateMoved() {
        guard early.contains(where: { $0.answer.index <= state.applied }) else { return }
        for entry in early where entry.answer.index <= state.applied { ready.append(entry) }
        early.removeAll { $0.answer.index <= state.applied }
    }

    func takeAnswer() -> (asker: Asker, answer: PeerAnswer)? { ready.popFirst() }
}

extension PeerQuestion {
    /// Small, and of no use if it comes late: by it the leader knows whose clients live.
    fileprivate var isUrgent: Bool { if case .heard = self { true } else { false } }
}
