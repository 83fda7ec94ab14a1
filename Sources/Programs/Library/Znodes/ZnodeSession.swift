import ClientRuntime
import Synchronization
import Vocabulary
import ZooKeeper

/// The requests of `Coordination`, from the side of its tasks.
struct ZnodeSession: Sendable {
    /// Counts the running bodies of `withLeadership`.
    final class Leaders: Sendable {
        let count: Atomic<Int> = Atomic(0)
    }

    let inbox: Inbox<ZnodeThread.Call>
    let timeoutMs: Int64
    let leaders: Leaders = Leaders()

    /// A request with a watch waits through any outage.
    /// - Parameter watch: succeeds when the path's watch fires after the reply, or the connection is lost.
    /// - Returns: also NONODE. Other failures are thrown.
    func call(
        _ request: ZooKeeperRequest, _ path: String, isRepeatable: Bool = true, watch: Promise<Void>? = nil
    ) async throws -> (reply: ZooKeeperReply, sessionID: Int64) {
        try require(
            path.utf8.first == UInt8(ascii: "/") && path.utf8.count <= Int16.max,
            "a znode's path must start with /, and have at most \(Int16.max) bytes")
        try Task.checkCancellation()
        let call = ZnodeThread.Call(
            request: request, path: path.exact, isRepeatable: isRepeatable, watch: watch,
            deadline: watch == nil ? now().adding(milliseconds: timeoutMs) : .distantFuture)
        try inbox.post(call)
        let result = try await call.promise.value()
        if case .failure(let code) = result.reply, code != .noNode {
            throw NeedletailError(code, about: path)
        }
        return result
    }

    /// A server closes the connection of a larger request, which would also end a leadership.
    static func checkSize(of data: [UInt8]) throws {
        try require(data.count <= 1_000_000, "a znode holds at most 1,000,000 bytes")
    }

    @discardableResult
    func write(_ request: ZooKeeperRequest, _ path: String) async throws -> ZooKeeperReply {
        let reply = try await call(request, path, isRepeatable: false).reply
        if case .failure(let code) = reply { throw NeedletailError(code, about: path) }
        return reply
    }

    func create(_ path: String, data: [UInt8], mode: CreateMode) async throws -> String {
        try Self.checkSize(of: data)
        let request = ZooKeeperRequest.create(CreateRequest(path: path, data: data, mode: mode))
        if case .created(let created, _) = try await call(request, path, isRepeatable: false).reply {
            return created
        }
        var parent = ""
        for name in path.exact.split(separator: "/", omittingEmptySubsequences: false).dropFirst().dropLast()
        {
            parent += "/" + name
            // The client may lack the permission to create those that exist.
            guard try await call(.exists(ReadRequest(path: parent)), parent).reply == .failure(.noNode) else {
                continue
            }
            do { _ = try await call(.create(CreateRequest(path: parent, data: [])), parent) } catch let error
                as NeedletailError where error.kind == .alreadyExists
            { continue }
        }
        guard case .created(let created, _) = try await write(request, path) else {
            throw NeedletailError(ResultCode.marshallingError, about: path)
        }
        return created
    }

    func get(_ path: String, watch: Promise<Void>? = nil) async throws -> Znode? {
        guard case .data(let data, let stat) = try await read(ZooKeeperRequest.getData, path, watch) else {
            return nil
        }
        return Znode(data: data ?? [], version: Int(stat.version), changeID: stat.mzxid)
    }

    func children(of path: String, watch: Promise<Void>? = nil) async throws -> [String] {
        guard case .names(let names) = try await read(ZooKeeperRequest.getChildren, path, watch) else {
            return []
        }
        return names.sorted { $0.exact < $1.exact }
    }

    private func read(_ request: (ReadRequest) -> ZooKeeperRequest, _ path: String, _ watch: Promise<Void>?)
        async throws -> ZooKeeperReply
    {
        let target = ReadRequest(path: path, isWatching: watch != nil)
        let reply = try await call(request(target), path, watch: watch).reply
        // Only `exists` sets a watch on a missing znode.
        if let watch, reply == .failure(.noNode),
            try await call(.exists(target), path, watch: watch).reply != reply
        {
            watch.succeed(())
        }
        return reply
    }
}
