import Client
import ClientSessions
import ClientSockets
import ZooKeeper

/// A znode's data and version.
public struct Znode: Equatable, Sendable {
    /// The znode's data.
    public let data: [UInt8]
    /// Counts the changes of the data, for conditional writes.
    public let version: Int
    /// The id of the last change. It rises across all znodes.
    public let changeID: Int64

    /// Creates a znode's state, for the tests of an application.
    public init(data: [UInt8], version: Int = 0, changeID: Int64 = 0) {
        (self.data, self.version, self.changeID) = (data, version, changeID)
    }
}

/// Znodes, watches and leader elections, on the ZooKeeper port.
///
/// Reads are retried. A write whose connection breaks throws `unavailable`, and may have been applied. When the
/// session expires, its ephemeral znodes are gone; the client logs that and opens a new one. It also does so when no
/// server has responded for a third longer than the session timeout.
public final class Coordination: Sendable {
    /// One period of leading.
    public struct Leadership: Hashable, Sendable {
        /// Rises with each leader. A paused process notices its loss late, so a system that the leader writes to
        /// should refuse lower terms.
        public let term: Int64
        /// What the leader has said about itself, such as its address.
        public let data: [UInt8]

        /// Creates a leadership, for the tests of an application.
        public init(term: Int64, data: [UInt8] = []) { (self.term, self.data) = (term, data) }
    }

    private let session: ZnodeRequests

    /// Connects in the background.
    /// - Parameters:
    ///   - configuration: names the ZooKeeper ports.
    ///   - sessionTimeout: how long the ephemeral znodes of a silent client stay.
    public init(_ configuration: ClientConfiguration, sessionTimeout: Duration = .seconds(10)) throws {
        guard let address = ZooKeeperAddress(configuration.servers) else {
            throw NeedletailError(
                .invalidArgument,
                "servers must be a comma-separated list of host:port, and an optional /chroot")
        }
        var settings = ZooKeeperClient.Settings(address: address)
        (settings.sessionTimeoutMs, settings.seed) = (
            try sessionTimeout.milliseconds(of: "sessionTimeout"), .random(in: 0 ... .max)
        )
        switch configuration.sasl?.login() {
        case .zooKeeper(let user, let password): settings.sasl = (user, password)
        case .kafka, .refreshing:
            throw NeedletailError(
                .invalidArgument, "Coordination authenticates only with digestMD5 or a certificate")
        case nil: break
        }
        let timeoutMs = Int64(try configuration.requestTimeout.milliseconds(of: "requestTimeout"))
        let thread = try SessionThread(
            "nt-znodes", ZooKeeperSession(settings), tls: configuration.tls?.makeContext(),
            reporter: SessionReporter(configuration), close: { $0.close(at: now()) })
        session = ZnodeRequests(thread: thread, timeoutMs: timeoutMs)
    }

    deinit { session.thread.abandon() }

    /// Ends the session, which deletes its ephemeral znodes. It first cancels a leader, and waits for it.
    public func close() async {
        await session.thread.closeAndWait()
    }

    /// Creates a znode and its missing parents, with an ACL that allows everything.
    /// - Parameters:
    ///   - path: absolute.
    ///   - data: at most 1 MB.
    ///   - ephemeral: deletes it when the session ends.
    ///   - sequential: appends a rising number to its name.
    /// - Returns: its path.
    @discardableResult
    public func create(_ path: String, data: [UInt8] = [], ephemeral: Bool = false, sequential: Bool = false)
        async throws -> String
    {
        defer { extendLifetime(self) }
        return try await session.create(
            path, data: data,
            mode: sequential
                ? (ephemeral ? .ephemeralSequential : .persistentSequential)
                : ephemeral ? .ephemeral : .persistent)
    }

    /// Returns nil if the znode does not exist.
    public func get(_ path: String) async throws -> Znode? {
        defer { extendLifetime(self) }
        return try await session.get(path)
    }

    /// Replaces a znode's data. With `ifVersion`, another version throws `conflict`.
    public func set(_ path: String, data: [UInt8], ifVersion version: Int? = nil) async throws {
        defer { extendLifetime(self) }
        try ZnodeRequests.check(path, data: data)
        try await session.write(
            .setData(SetDataRequest(path: path, data: data, version: Int32(clamping: version ?? -1))), path)
    }

    /// Deletes a znode without children. With `ifVersion`, another version throws `conflict`.
    public func delete(_ path: String, ifVersion version: Int? = nil) async throws {
        defer { extendLifetime(self) }
        try await session.write(
            .delete(VersionedPath(path: path, version: Int32(clamping: version ?? -1))), path)
    }

    /// Returns the sorted names of a znode's children, or none if it does not exist.
    public func children(of path: String) async throws -> [String] {
        defer { extendLifetime(self) }
        return try await session.children(of: path)
    }

    /// Yields the znode now and after it has changed, and nil while it does not exist.
    ///
    /// It continues through outages and expired sessions. Changes in quick succession may arrive as one.
    public func watch(_ path: String) -> some AsyncSequence<Znode?, any Error> & Sendable {
        Watch { try await self.session.get(path, watch: $0) }
    }

    /// Like ``watch(_:)``, for the names of the znode's children.
    public func watchChildren(of path: String) -> some AsyncSequence<[String], any Error> & Sendable {
        Watch { try await self.session.children(of: path, watch: $0) }
    }

    /// Waits until this caller leads those that use the same path, runs `body`, and then hands the leadership on.
    ///
    /// If the connection is lost, `body` is cancelled, a third of the session timeout before another caller can lead.
    /// The call then throws `fenced`.
    ///
    /// - Parameters:
    ///   - path: a znode that only this election uses.
    ///   - body: the leader's work.
    public func withLeadership<Value: Sendable>(
        path: String, _ body: @escaping @Sendable (Leadership) async throws -> Value
    ) async throws -> Value {
        try await withLeadership(path: path, data: [], body)
    }

    /// Like ``withLeadership(path:_:)``, with `data` for those who call ``watchLeader(path:)``.
    public func withLeadership<Value: Sendable>(
        path: String, data: [UInt8], _ body: @escaping @Sendable (Leadership) async throws -> Value
    ) async throws -> Value {
        defer { extendLifetime(self) }
        return try await session.hold(.candidate(id: randomID()), path, data: data) {
            try await body(Leadership(term: $0, data: data))
        }
    }

    /// Like ``watch(_:)``, for the leader of an election. Yields nil while there is none.
    public func watchLeader(path: String) -> some AsyncSequence<Leadership?, any Error> & Sendable {
        Watch { try await self.session.leader(of: path, watch: $0) }
    }

    /// Keeps an ephemeral znode while `body` runs, and creates it again after an expired session or a deletion.
    ///
    /// `body` starts once the znode exists, so it waits while another session has the path. It continues through outages.
    /// If the znode can never be created again, `body` is cancelled, and the call throws the reason.
    public func withRegistration<Value: Sendable>(
        path: String, data: [UInt8] = [], _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        defer { extendLifetime(self) }
        return try await session.hold(.registration, path, data: data) { _ in try await body() }
    }
}

/// Reads a value again after each notification. Nothing is buffered, so a slow reader gets the latest.
private struct Watch<Element: Equatable & Sendable>: AsyncSequence, AsyncIteratorProtocol, Sendable {
    private let read: @Sendable (ZnodeChange) async throws -> Element
    private var last: Element?
    private var change: ZnodeChange?

    init(_ read: @escaping @Sendable (ZnodeChange) async throws -> Element) { self.read = read }

    func makeAsyncIterator() -> Self { self }

    mutating func next(isolation actor: isolated (any Actor)?) async throws -> Element? {
        do {
            while true {
                try await change.take()?.wait()
                let signal = ZnodeChange()
                let value = try await read(signal)
                change = signal
                if exchange(&last, with: .some(value)) != .some(value) { return .some(value) }
            }
        } catch let error as NeedletailError where error.kind == .closed {
            return .none
        }
    }
}
