package import Client
import Messages
package import Vocabulary
package import Wire

/// A blocking connection to a cluster. The CLI, the console, the mirror and the library each have one, and share the
/// routing and retries below. An error other than `ClientError`, such as an interrupt, ends any operation at once.
package protocol AdminConnection: AnyObject {
    /// Nil if the broker forwards requests to their coordinators.
    var coordinators: [AdminRoute: BrokerID]? { get set }
    /// How long an operation is retried after its first failure.
    var retryMs: Int64 { get }
    var currentTime: Instant { get }
    /// See `Cluster.lostRequestCount`.
    var lostRequestCount: Int { get }
    var runningBrokers: [BrokerID] { get }

    func leader(of place: TopicPartition) -> BrokerID

    /// Sends each call once, in parallel.
    /// - Parameter withinMs: replaces the request timeout, for results that the caller can do without.
    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>]

    /// Waits briefly, and updates the metadata.
    func prepareRetry() throws

    /// A repeated change has found its result in place, and counts as done.
    func didAssumeSuccess()
}

package enum AdminRoute: Hashable, Sendable {
    case any, controller
    case broker(BrokerID)
    case group(ExactText)
    case transaction(ExactText)
}

extension AdminConnection {
    package func didAssumeSuccess() {}

    /// Repeats the request while its broker is unreachable or not ready, and follows controllers and coordinators.
    /// - Returns: the last response, which may hold errors.
    package func call<Request: RequestMessage>(
        _ request: Request, to route: AdminRoute = .controller, versionMin: Int16 = 0,
        versionMax: Int16 = .max, lowering: MessageCall<Request>.Lowering? = nil
    ) throws -> Request.Response {
        let call = MessageCall(request, versionMin: versionMin, versionMax: versionMax, lowering: lowering)
        var (policy, mayBeApplied) = (RetryPolicy(self), false)
        while true {
            let target = try target(of: route)
            let lostBefore = lostRequestCount
            switch try exchange([(call, target)], withinMs: nil)[0] {
            case .success(let response):
                let errors = response.errors(in: call.versions)
                guard policy.isTransient(errors) else {
                    guard mayBeApplied else { return response }
                    let accepted = acceptingRepetition(response)
                    if accepted.errors(in: call.versions) != errors { didAssumeSuccess() }
                    return accepted
                }
                mayBeApplied = mayBeApplied || errors.contains(.requestTimedOut)
                coordinators?[route] = nil
                guard try policy.retries() else { return response }
            case .failure(let error):
                mayBeApplied = mayBeApplied || lostRequestCount > lostBefore
                coordinators?[route] = nil
                guard error.isRetriable, try policy.retries() else { throw error }
                if case .broker(let id) = route, !runningBrokers.contains(id) { throw error }
            }
        }
    }

    /// Repeats several dependent requests while they throw a retriable `ClientError`.
    package func retrying<Value>(_ body: () throws -> Value) throws -> Value {
        var policy = RetryPolicy(self, countsFromStart: true)
        while true {
            do { return try body() } catch let error as ClientError where error.isRetriable {
                guard try policy.retries() else { throw error }
            }
        }
    }

    /// If a broker fails, others take over its groups and transactions, so all are asked again.
    package func callAll<Request: RequestMessage>(_ request: Request, versionMin: Int16 = 0) throws -> [(
        broker: BrokerID, response: Request.Response
    )] {
        try retrying {
            try runningBrokers.map { ($0, try call(request, to: .broker($0), versionMin: versionMin)) }
        }
    }

    package func target(of route: AdminRoute) throws -> Cluster.Target {
        switch route {
        case .any: .any
        case .controller: .controller
        case .broker(let id): .broker(id)
        case .group(let name), .transaction(let name):
            coordinators == nil ? .any : .broker(try coordinator(of: name, isGroup: route == .group(name)))
        }
    }

    /// The first lookup in a cluster creates the coordinators' topic.
    @discardableResult
    package func coordinator(of name: ExactText, isGroup: Bool = true) throws -> BrokerID {
        let route: AdminRoute = isGroup ? .group(name) : .transaction(name)
        if let known = coordinators?[route] { return known }
        var request = FindCoordinatorRequest()
        (request.key, request.keyType) = (name.text, isGroup ? 0 : 1)
        let response = try call(request, to: .any, versionMax: 3)
        try ClientError.check(response.errorCode, "\(isGroup ? "group" : "transactional id") \(name)")
        coordinators?[route] = BrokerID(response.nodeId)
        return BrokerID(response.nodeId)
    }
}

/// A connection that keeps Metadata responses.
package protocol MetadataConnection: AdminConnection {
    var view: ClusterView { get }

    /// - Parameter topics: nil for all.
    @discardableResult
    func refresh(topics: [String]?) throws -> ClusterView
}

extension MetadataConnection {
    package var runningBrokers: [BrokerID] { view.brokers.keys.sorted() }

    package func leader(of place: TopicPartition) -> BrokerID { view[place]?.leader ?? .none }
}
