import Client
import Glibc
import Messages
import Platform
import Server
import Vocabulary
import Wire

/// Sends Kafka requests as an HTTP client's principal. This broker authorizes, meters and audits them like any
/// client's, and forwards them to leaders and coordinators.
struct KafkaSession {
    /// A request that is on its way.
    struct Pending<Request: RequestMessage> {
        fileprivate let socket: Result<BrokerSocket, APIError>
        fileprivate let key: ConnectionPool.Key
        fileprivate let pool: ConnectionPool
        fileprivate let version: Int16
        fileprivate let deadline: Instant

        func response() throws -> Request.Response {
            let response = try socket.get().receive(responseTo: Request.self, version: version, by: deadline)
            let throttleMs =
                (response as? ProduceResponse)?.throttleTimeMs ?? (response as? FetchResponse)?.throttleTimeMs
            pool.give(try socket.get(), key, throttleMs: throttleMs ?? 0)
            return response
        }
    }

    /// For the `timeoutMs` of a change.
    static let changeTimeoutMs: Int32 = 10_000
    /// For details that a page can do without. It keeps a silent broker from delaying the page.
    static let detailTimeoutMs: Int64 = 1000

    private let caller: APIAccess.Caller
    private let pool: ConnectionPool

    init(_ caller: APIAccess.Caller, _ pool: ConnectionPool) { (self.caller, self.pool) = (caller, pool) }

    func send<Request: RequestMessage>(
        _ request: Request, to broker: BrokerID? = nil, timeoutMs: Int64 = 15_000
    ) -> Pending<Request> {
        let purpose: ConnectionPool.Purpose =
            request is ProduceRequest ? .produce : request is FetchRequest ? .fetch : .admin
        let key = ConnectionPool.Key(caller: caller, purpose: purpose, broker: broker)
        let (version, deadline) = (
            Self.version(of: Request.apiKey), SystemClock.instant().adding(milliseconds: timeoutMs)
        )
        let socket = Result { () throws(APIError) in
            let socket = try pool.take(key)
            try socket.send(request, version: version, by: deadline)
            return socket
        }
        return Pending(socket: socket, key: key, pool: pool, version: version, deadline: deadline)
    }

    func call<Request: RequestMessage>(_ request: Request, to broker: BrokerID? = nil) throws
        -> Request.Response
    {
        try send(request, to: broker).response()
    }

    /// Repeats a request for up to two seconds while a leader or coordinator is not ready. The request had no effect then.
    func callWithRetries<Request: RequestMessage>(_ request: Request) throws -> Request.Response {
        let deadline = SystemClock.instant().adding(milliseconds: 2000)
        while true {
            let response = try call(request)
            var isTransient = false
            response.forEachErrorCode(version: Self.version(of: Request.apiKey)) {
                isTransient = isTransient || Self.transient.contains(.of($0))
            }
            guard isTransient, SystemClock.instant() < deadline else { return response }
            usleep(50_000)
        }
    }

    /// In parallel. Brokers that do not respond in time are missing from the result.
    func callEach<Request: RequestMessage>(
        _ request: Request, on brokers: [BrokerID], timeoutMs: Int64 = detailTimeoutMs
    ) -> [BrokerID: Request.Response] {
        let pending = brokers.map { ($0, send(request, to: $0, timeoutMs: timeoutMs)) }
        return pending.reduce(into: [:]) { $0[$1.0] = try? $1.1.response() }
    }

    static let transient: Set<ErrorCode> = [
        .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress, .notLeaderOrFollower,
        .leaderNotAvailable, .offsetNotAvailable,
    ]

    /// The latest, except where that identifies topics only by id.
    private static func version(of apiKey: Int16) -> Int16 {
        switch ApiKey(rawValue: apiKey) {
        case .offsetCommit, .offsetFetch: 9
        case .deleteTopics: 5
        case .fetch: 13
        case let api: api?.validVersions.upperBound ?? 0
        }
    }
}
