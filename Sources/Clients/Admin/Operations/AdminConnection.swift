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
        return try self.call(each: [(call, route)])[0]
    }

    /// The same for several calls in parallel. Only those that fail are repeated.
    package func call<Request: RequestMessage>(
        each calls: [(call: MessageCall<Request>, route: AdminRoute)], withinMs: Int64? = nil
    ) throws -> [Request.Response] {
        var (policy, mayBeApplied, open) = (RetryPolicy(self), false, Array(calls.indices))
        var results = [Result<Request.Response, ClientError>](
            repeating: .failure(.timedOut), count: calls.count)
        while !open.isEmpty {
            try findCoordinators(of: open.map { calls[$0].route })
            let routed = try open.map { (calls[$0].call, try target(of: calls[$0].route)) }
            let (lostBefore, isRepeated) = (lostRequestCount, mayBeApplied)
            for (index, result) in zip(
                Swift.exchange(&open, with: []), try exchange(routed, withinMs: withinMs))
            {
                let (call, route) = calls[index]
                results[index] = result
                switch result {
                case .success(let response):
                    let errors = response.errors(in: call.versions)
                    guard policy.isTransient(errors) else {
                        guard isRepeated else { continue }
                        results[index] = .success(acceptingRepetition(response))
                        if try results[index].get().errors(in: call.versions) != errors { didAssumeSuccess() }
                        continue
                    }
                    mayBeApplied = mayBeApplied || errors.contains(.requestTimedOut)
                    coordinators?[route] = nil
                case .failure(let error):
                    mayBeApplied = mayBeApplied || lostRequestCount > lostBefore
                    coordinators?[route] = nil
                    guard error.isRetriable else { throw error }
                }
                open.append(index)
            }
            guard !open.isEmpty, try policy.retries() else { break }
            for case (.broker(let id), .failure(let error)) in zip(calls.map(\.route), results) {
                if !runningBrokers.contains(id) { throw error }
            }
        }
        return try results.map { try $0.get() }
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
            let (brokers, message) = (runningBrokers, MessageCall(request, versionMin: versionMin))
            return zip(brokers, try call(each: brokers.map { (message, .broker($0)) })).map { ($0, $1) }
        }
    }

    /// For a list of groups or transactions. A broker that forwards collects the whole list itself.
    func callCoordinators<Request: RequestMessage>(_ request: Request, versionMin: Int16 = 0) throws
        -> [(broker: BrokerID, response: Request.Response)]
    {
        try coordinators == nil ? [(.none, call(request))] : callAll(request, versionMin: versionMin)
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

    /// In parallel. `coordinator(of:)` repeats a lookup that has failed, and reports the error.
    private func findCoordinators(of routes: [AdminRoute]) throws {
        guard routes.count > 1, let known = coordinators else { return }
        let groups: [ExactText] = routes.compactMap {
            if case .group(let name) = $0, known[$0] == nil { name } else { nil }
        }
        guard groups.count > 1 else { return }
        let calls = groups.map {
            (MessageCall(FindCoordinatorRequest(key: $0.text), versionMax: 3), Cluster.Target.any)
        }
        for case (let name, .success(let response)) in zip(groups, try exchange(calls, withinMs: nil))
        where response.errorCode == 0 {
            coordinators?[.group(name)] = BrokerID(response.nodeId)
        }
    }

    /// The first lookup in a cluster creates the coordinators' topic.
    @discardableResult
    package func coordinator(of name: ExactText, isGroup: Bool = true) throws -> BrokerID {
        let route: AdminRoute = isGroup ? .group(name) : .transaction(name)
        if let known = coordinators?[route] { return known }
        let request = FindCoordinatorRequest(key: name.text, keyType: isGroup ? 0 : 1)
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
