import ClientSessions
import ClientSockets
import Vocabulary
import ZooKeeper

/// Completes when a watched znode changes, or the session is in doubt.
final class ZnodeChange: @unchecked Sendable {
    fileprivate let promise: Promise<Void> = Promise()
    /// Guarded by the thread's lock.
    fileprivate var watcher: ZnodeWatcher?

    func wait() async throws {
        defer { extendLifetime(self) }
        try await promise.value()
    }
}

/// The calls of a `ZooKeeperSession` as asynchronous functions.
struct ZnodeRequests: Sendable {
    private static let withdrawal: Duration = .seconds(1)

    let thread: SessionThread<ZooKeeperSession>
    let timeoutMs: Int64

    static func check(_ path: String, data: [UInt8] = []) throws {
        try require(
            path.utf8.first == UInt8(ascii: "/") && path.utf8.count <= Int16.max,
            "a znode's path must start with /, and have at most \(Int16.max) bytes")
        // A server closes the connection of a larger request, which would also end a leadership.
        try require(data.count <= 1_000_000, "a znode holds at most 1,000,000 bytes")
    }

    @discardableResult
    func write(_ request: ZooKeeperRequest, _ path: String) async throws -> ZooKeeperReply {
        let reply = try await call(request, path, retriesMax: 0)
        if case .failure(let code) = reply { throw NeedletailError(code, about: path) }
        return reply
    }

    func create(_ path: String, data: [UInt8], mode: CreateMode) async throws -> String {
        try Self.check(path, data: data)
        guard
            case .created(let created, _) = try await write(
                .create(CreateRequest(path: path, data: data, mode: mode)), path)
        else {
            throw NeedletailError(ResultCode.marshallingError, about: path)
        }
        return created
    }

    func get(_ path: String, watch: ZnodeChange? = nil) async throws -> Znode? {
        guard case .data(let data, let stat) = try await read(ZooKeeperRequest.getData, path, watch) else {
            return nil
        }
        return Znode(data: data ?? [], version: Int(stat.version), changeID: stat.mzxid)
    }

    func children(of path: String, watch: ZnodeChange? = nil) async throws -> [String] {
        guard case .names(let names) = try await read(ZooKeeperRequest.getChildren, path, watch) else {
            return []
        }
        return names.sorted { $0.exact < $1.exact }
    }

    func leader(of path: String, watch: ZnodeChange) async throws -> Coordination.Leadership? {
        for znode in EphemeralClaim.candidates(among: try await children(of: path, watch: watch), of: path) {
            guard
                case .data(let data, let stat) = try await call(
                    .getData(ReadRequest(path: znode)), znode, watch: watch)
            else { continue }
            return Coordination.Leadership(term: stat.czxid, data: data ?? [])
        }
        return nil
    }

    /// Runs `body` with the term, from when the claim has succeeded until it is lost.
    func hold<Value: Sendable>(
        _ kind: EphemeralClaim.Kind, _ path: String, data: [UInt8],
        _ body: @escaping @Sendable (Int64) async throws -> Value
    ) async throws -> Value {
        try Self.check(path, data: data)
        let (acquired, loss, withdrawn) = (Promise<Int64>(), Promise<Void>(), Promise<Void>())
        var claim: EphemeralClaim?
        thread.update { session, deferred in
            claim = EphemeralClaim(kind, path: path, data: data, in: session) { event in
                deferred.add {
                    switch event {
                    case .acquired(let term): acquired.succeed(term)
                    case .inDoubt:
                        loss.fail(
                            NeedletailError(
                                .fenced, "\(path): the session is in doubt, so another process may lead"))
                    case .failed(let error):
                        acquired.fail(error)
                        loss.fail(error)
                    }
                }
            }
        }
        let result = await run(until: loss) {
            let term = try await acquired.value()
            try Task.checkCancellation()
            return try await body(term)
        }
        loss.succeed(())
        thread.update { _, deferred in claim.take()?.withdraw(then: deferred.signal(withdrawn)) }
        // Also in a cancelled task.
        try? await Task { try await withdrawn.value(by: .now + Self.withdrawal) }.value
        try await loss.valueIgnoringCancellation()
        return try result.get()
    }

    private func read(_ request: (ReadRequest) -> ZooKeeperRequest, _ path: String, _ watch: ZnodeChange?)
        async throws -> ZooKeeperReply
    {
        try require(path == "/" || path.utf8.last != UInt8(ascii: "/"), "a znode's path must not end with /")
        let target = ReadRequest(path: path, isWatching: watch != nil)
        let reply = try await call(request(target), path, watch: watch)
        // Only `exists` sets a watch on a missing znode.
        if let watch, reply == .failure(.noNode), try await call(.exists(target), path, watch: watch) != reply
        {
            watch.promise.succeed(())
        }
        return reply
    }

    /// A request with a watch waits through any outage.
    /// - Returns: also NONODE. Other failures are thrown.
    private func call(
        _ request: ZooKeeperRequest, _ path: String, retriesMax: Int = .max, watch: ZnodeChange? = nil
    ) async throws -> ZooKeeperReply {
        try Self.check(path)
        try Task.checkCancellation()
        let promise = Promise<ZooKeeperSession.Reply>()
        thread.update { session, deferred in
            var call = ZnodeCall(
                request, retriesMax: retriesMax,
                deadline: watch == nil ? now().adding(milliseconds: timeoutMs) : .distantFuture)
            call.isWanted = { !promise.isComplete }
            if let watch {
                let watcher = watch.watcher ?? ZnodeWatcher(deferred.signal(watch.promise))
                (watch.watcher, call.watch) = (watcher, (path, watcher))
            }
            guard case .create(let creation) = request else {
                return session.send(call, then: deferred.completion(of: promise))
            }
            session.create(
                creation, by: call.deadline, isWanted: call.isWanted, then: deferred.completion(of: promise))
        }
        let reply = try await promise.value().reply
        if case .failure(let code) = reply, code != .noNode { throw NeedletailError(code, about: path) }
        return reply
    }
}
