import Admin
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

        func response() throws(APIError) -> Request.Response {
            let (response, throttleMs) = try socket.get().receive(
                responseTo: Request.self, version: version)
            pool.give(try socket.get(), key, throttleMs: throttleMs)
            if response.errors(in: version...version).contains(.throttlingQuotaExceeded) {
                var error = APIError(
                    .throttlingQuotaExceeded, "It is exceeded.", about: "the quota controller_mutation_rate")
                error.setRetryAfter(milliseconds: Int64(throttleMs))
                throw error
            }
            return response
        }

        /// Nil if the broker did not respond. The caller's own quota is not mistaken for an outage.
        func responseInTime() throws(APIError) -> Request.Response? {
            do { return try response() } catch {
                if error.status == 429 { throw error }
                return nil
            }
        }
    }

    /// For the `timeoutMs` of a change.
    static let changeTimeoutMs: Int32 = 10_000
    /// For details that a page can do without. It keeps a silent broker from delaying the page.
    static let detailTimeoutMs: Int64 = 1000
    static let timeoutMs: Int64 = 15_000

    private let caller: APIAccess.Caller
    private let pool: ConnectionPool

    init(_ caller: APIAccess.Caller, _ pool: ConnectionPool) { (self.caller, self.pool) = (caller, pool) }

    func send<Request: RequestMessage>(
        _ request: Request, to broker: BrokerID? = nil, timeoutMs: Int64 = timeoutMs, versionMax: Int16 = .max
    ) -> Pending<Request> {
        send(MessageCall(request, versionMax: versionMax), as: Request.self, to: broker, timeoutMs: timeoutMs)
    }

    func send<Request>(
        _ call: some ClientCall, as: Request.Type, to broker: BrokerID? = nil, timeoutMs: Int64 = timeoutMs
    ) -> Pending<Request> {
        let key = ConnectionPool.Key(
            caller: caller, purpose: ConnectionPool.Purpose(Request.apiKey), broker: broker)
        let version = min(call.versions.upperBound, Self.version(of: Request.apiKey))
        // Taking a connection may wait for a quota, which does not count as the broker's time.
        let taken = Result { () throws(APIError) in try pool.take(key) }
        let deadline = SystemClock.instant().adding(milliseconds: timeoutMs)
        let socket = Result { () throws(APIError) in
            let socket = try taken.get()
            try socket.send(call, version: version, by: deadline)
            return socket
        }
        return Pending(socket: socket, key: key, pool: pool, version: version)
    }

    func call<Request: RequestMessage>(_ request: Request, to broker: BrokerID? = nil) throws
        -> Request.Response
    {
        try send(request, to: broker).response()
    }

    /// In parallel. Brokers that do not respond in time are missing from the result.
    func callEach<Request: RequestMessage>(
        _ request: Request, on brokers: [BrokerID], timeoutMs: Int64 = detailTimeoutMs
    ) throws -> [BrokerID: Request.Response] {
        let pending = brokers.map { ($0, send(request, to: $0, timeoutMs: timeoutMs)) }
        return try pending.reduce(into: [:]) { $0[$1.0] = try $1.1.responseInTime() }
    }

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
