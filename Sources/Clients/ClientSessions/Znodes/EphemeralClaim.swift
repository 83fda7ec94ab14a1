import Client
import Vocabulary
import ZooKeeper

/// An ephemeral znode that is created again after a lost session: a place in an election, or a registration.
///
/// In an election, the oldest sequential znode leads, and each other one watches its predecessor.
package final class EphemeralClaim {
    package enum Kind: Sendable {
        /// The id finds the znode again if the reply to its creation is lost.
        case candidate(id: String)
        /// It waits while another session has the path.
        case registration
    }

    package enum Event: Sendable {
        /// The term rises with each owner. A registration reports this after each renewal too.
        case acquired(term: Int64)
        /// The leader must stop, and withdraw.
        case inDoubt
        case failed(SessionError)
    }

    private enum State { case claiming, leading, withdrawn, refused }

    private static let candidatePrefix: String = "candidate-"

    private unowned let session: ZooKeeperSession
    private let path: String
    private let data: [UInt8]
    /// Nil for a registration.
    private let prefix: String?
    private var report: (Event) -> Void
    private var state: State = .claiming
    private var watcher: ZnodeWatcher?
    /// Replies to an earlier attempt are ignored.
    private var attempt: Int = 0

    package init(
        _ kind: Kind, path: String, data: [UInt8], in session: ZooKeeperSession,
        report: @escaping (Event) -> Void
    ) {
        (self.session, self.path, self.data, self.report) = (session, path, data, report)
        prefix = if case .candidate(let id) = kind { Self.candidatePrefix + id + "-" } else { nil }
        // The server cannot tell two registrations of one session apart.
        if prefix == nil, !session.registeredPaths.insert(Array(path.utf8)).inserted { state = .refused }
        if state == .refused { report(.failed(.znode(path, .nodeExists))) } else { restart() }
    }

    /// The paths of an election's candidates, with the leader first.
    package static func candidates(among names: [String], of path: String) -> [String] {
        names.filter { $0.hasPrefix(candidatePrefix) }.sorted { $0.suffix(10) < $1.suffix(10) }.map {
            child($0, of: path)
        }
    }

    private static func child(_ name: String, of path: String) -> String {
        (path == "/" ? "" : path) + "/" + name
    }

    /// Continues through an outage, because a znode whose session survives would block the others.
    package func withdraw(then finish: @escaping () -> Void) {
        if state == .refused { return finish() }
        if prefix == nil { session.registeredPaths.remove(Array(path.utf8)) }
        if exchange(&state, with: .withdrawn) == .leading { session.leaderCount -= 1 }
        report = { _ in finish() }
        restart()
    }

    private func restart() {
        (attempt, watcher) = (attempt + 1, nil)
        // The server may not have applied a creation whose reply was lost.
        send(.sync(path: path)) { [self] _ in
            guard let prefix else { return inspect(path, isOwn: true) }
            send(.getChildren(ReadRequest(path: path))) { [self] reply in
                let names = if case .names(let names) = reply { names } else { [String]() }
                let (paths, own) = (Self.candidates(among: names, of: path), Self.child(prefix, of: path))
                guard let rank = paths.firstIndex(where: { $0.hasPrefix(own) }) else {
                    return create(own, mode: .ephemeralSequential)
                }
                if state == .withdrawn {
                    delete(paths[rank])
                } else {
                    inspect(paths[max(0, rank - 1)], isOwn: rank == 0)
                }
            }
        }
    }

    private func inspect(_ znode: String, isOwn: Bool) {
        let watcher = ZnodeWatcher { [weak self, attempt] in
            guard let self, self.attempt == attempt else { return }
            if state == .leading { report(.inDoubt) } else { restart() }
        }
        self.watcher = state == .withdrawn ? nil : watcher
        send(.getData(ReadRequest(path: znode, isWatching: self.watcher != nil)), watching: znode) {
            [self] reply in
            guard case .data(_, let stat) = reply else {
                return prefix == nil ? create(path, mode: .ephemeral) : restart()
            }
            let isHeld = isOwn && stat.ephemeralOwner == session.client.session?.id
            if state == .withdrawn { return isHeld ? delete(znode) : report(.inDoubt) }
            if isOwn, stat.ephemeralOwner == 0 { return report(.failed(.znode(path, .nodeExists))) }
            guard isHeld else { return }
            guard session.isCertain else { return restart() }
            if prefix != nil { (state, session.leaderCount) = (.leading, session.leaderCount + 1) }
            report(.acquired(term: stat.czxid))
        }
    }

    private func create(_ znode: String, mode: CreateMode) {
        if state == .withdrawn { return report(.inDoubt) }
        let finish = completion { [self] reply in
            reply.code == .noNode ? report(.failed(.znode(path, .noNode))) : restart()
        }
        session.create(
            CreateRequest(path: znode, data: data, mode: mode), by: .distantFuture, isWanted: isCurrent,
            then: finish)
    }

    /// In another session, the path of a registration may have another owner.
    private func delete(_ znode: String) {
        send(.delete(VersionedPath(path: znode)), retriesMax: 0) { [self] _ in restart() }
    }

    private var isCurrent: () -> Bool { { [self, attempt] in self.attempt == attempt } }

    private func send(
        _ request: ZooKeeperRequest, retriesMax: Int = .max, watching znode: String? = nil,
        then next: @escaping (ZooKeeperReply) -> Void
    ) {
        var call = ZnodeCall(request, retriesMax: retriesMax)
        call.isWanted = isCurrent
        if let znode, let watcher { call.watch = (znode, watcher) }
        session.send(call, then: completion(next))
    }

    private func completion(_ next: @escaping (ZooKeeperReply) -> Void) -> Completion<ZooKeeperSession.Reply>
    {
        { [self, isCurrent] result in
            guard isCurrent() else { return }
            switch result.map(\.reply) {
            case .failure(let error): report(.failed(error))
            case .success(let reply) where reply.code.isTemporary:
                session.delay { [self] in if isCurrent() { restart() } }
            case .success(let reply) where [.ok, .noNode, .nodeExists].contains(reply.code): next(reply)
            case .success(let reply): report(.failed(.znode(path, reply.code)))
            }
        }
    }
}
