import Vocabulary
import ZooKeeper

/// One caller's place in an election. The oldest ephemeral sequential znode leads, and each other watches its predecessor.
struct Candidacy: Sendable {
    private static let withdrawal: Duration = .seconds(1)
    private static let retry: Duration = .milliseconds(100)

    private let session: ZnodeSession
    private let path: String
    /// Finds the znode again if the reply to its creation is lost.
    private let prefix: String = "candidate-\(randomID())-"

    init(_ session: ZnodeSession, path: String) { (self.session, self.path) = (session, path) }

    /// - Returns: the term, and a promise that succeeds when the leadership is in doubt.
    func waitForLeadership() async throws -> (term: Int64, doubt: Promise<Void>) {
        while true {
            do {
                if let leadership = try await advance() { return leadership }
            } catch let error as NeedletailError where error.kind == .unavailable {
                try await Task.sleep(for: Self.retry)
            }
        }
    }

    /// Continues in the background during an outage, since a znode whose session survives would block the others.
    func withdraw() async {
        let end = Promise<Void>()
        Task {
            defer { end.succeed(()) }
            while true {
                do {
                    for name in try await candidates() where name.hasPrefix(prefix) {
                        _ = try await session.call(.delete(VersionedPath(path: child(name))), path)
                    }
                    return
                } catch let error as NeedletailError where error.kind == .unavailable {
                    try await Task.sleep(for: Self.retry)
                }
            }
        }
        // Also in a cancelled task.
        try? await Task { try await end.value(by: .now + Self.withdrawal) }.value
    }

    private func advance() async throws -> (term: Int64, doubt: Promise<Void>)? {
        let names = try await candidates()
        guard let rank = names.firstIndex(where: { $0.hasPrefix(prefix) }) else {
            _ = try await session.create(child(prefix), data: [], mode: .ephemeralSequential)
            return nil
        }
        let (watched, change) = (child(names[max(0, rank - 1)]), Promise<Void>())
        let (reply, sessionID) = try await session.call(
            .getData(ReadRequest(path: watched, isWatching: true)), watched, watch: change)
        guard case .data(_, let stat) = reply else { return nil }
        if rank == 0, stat.ephemeralOwner == sessionID { return (stat.czxid, change) }
        try await change.value()
        return nil
    }

    /// Oldest first.
    private func candidates() async throws -> [String] {
        // The server may not have applied a creation whose reply was lost.
        _ = try await session.call(.sync(path: path), path)
        return try await session.children(of: path).filter { $0.hasPrefix("candidate-") }.sorted {
            $0.suffix(10) < $1.suffix(10)
        }
    }

    private func child(_ name: String) -> String { (path == "/" ? "" : path) + "/" + name }
}
