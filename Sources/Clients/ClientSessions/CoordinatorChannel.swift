import Admin
import Client
import Messages
import Vocabulary
import Wire

/// Sends one request at a time to the coordinator of a group or of a transactional id, and follows it to other brokers.
final class CoordinatorChannel {
    enum Key: Hashable { case group(ExactText), transaction(ExactText) }

    private struct Request {
        let call: any ClientCall
        let key: Key
        let retriesUntil: Instant
        /// Decodes a response, and returns what passes it on.
        let accept: (Cluster.Response) throws(ClientError) -> (Instant) -> Void
        let fail: (ClientError, Instant) -> Void
    }

    private static let moved: Set<ErrorCode> = [.notCoordinator, .coordinatorNotAvailable, .requestTimedOut]
    private static let busy: Set<ErrorCode> = [.coordinatorLoadInProgress, .concurrentTransactions]

    /// A request got no definite response, so it may still arrive after its retry. The owner resets this.
    var hasStrayRequest: Bool = false
    private var coordinators: [Key: BrokerID] = [:]
    private var request: Request?
    private var sent: (token: Int, target: Cluster.Target)?
    private var notBefore: Instant = .distantPast

    var isIdle: Bool { request == nil }
    /// The request is on its way to the coordinator.
    var isInFlight: Bool { sent.map { $0.target != .any } ?? false }
    var nextDue: Instant { request == nil || sent != nil ? .distantFuture : notBefore }

    /// A response that says only that the coordinator is not ready counts as a failure.
    func send<Message: RequestMessage>(
        _ call: MessageCall<Message>, to key: Key, retriesUntil: Instant = .distantPast,
        fail: @escaping (ClientError, Instant) -> Void,
        then succeed: @escaping (Message.Response, Instant) -> Void
    ) {
        invariant(isIdle, "a coordinator request is in progress")
        let accept: (Cluster.Response) throws(ClientError) -> (Instant) -> Void = { raw throws(ClientError) in
            let response = try raw.read(as: Message.Response.self)
            let codes = response.errors(in: raw.version...raw.version).intersection(
                Self.moved.union(Self.busy))
            if let code = codes.map(\.rawValue).min() { try ClientError.check(code) }
            return { succeed(response, $0) }
        }
        request = Request(call: call, key: key, retriesUntil: retriesUntil, accept: accept, fail: fail)
    }

    /// Forgets the request, and closes its connection, on which later ones would wait behind it.
    func cancel(in cluster: inout Cluster) {
        request = nil
        guard let (token, target) = sent.take() else { return }
        cluster.abandon(token)
        if target != .any { cluster.disconnect(target) }
    }

    /// Runs the request's completion if it has ended. That may send the next one, but must not use the cluster.
    func receive(from cluster: inout Cluster, at now: Instant) {
        guard let request, let (token, target) = sent, let result = cluster.takeResult(token) else { return }
        sent = nil
        do throws(ClientError) {
            guard target != .any else {
                let found = try result.get().read(as: FindCoordinatorResponse.self)
                try ClientError.check(found.errorCode)
                return coordinators[request.key] = BrokerID(found.nodeId)
            }
            let finish = try request.accept(result.get())
            self.request = nil
            finish(now)
        } catch {
            if target != .any, error.isInDoubt { hasStrayRequest = true }
            if !Self.busy.contains(where: { error == .broker($0, nil) }) { coordinators[request.key] = nil }
            notBefore = now.adding(milliseconds: error == .broker(.concurrentTransactions, nil) ? 20 : 100)
            if error.isRetriable, now < request.retriesUntil { return }
            self.request = nil
            request.fail(error, now)
        }
    }

    func transmit(through cluster: inout Cluster, at now: Instant) {
        guard let request, nextDue <= now else { return }
        if let broker = coordinators[request.key] {
            return sent = (
                cluster.call(request.call, to: .coordinator(broker), at: now), .coordinator(broker)
            )
        }
        var lookup = FindCoordinatorRequest()
        switch request.key {
        case .group(let name): lookup.key = name.text
        case .transaction(let name): (lookup.key, lookup.keyType) = (name.text, 1)
        }
        sent = (cluster.call(MessageCall(lookup, versionMax: 3), to: .any, at: now), .any)
    }
}
