import BrokerRuntime
import Metadata
import Partitions
import Requests
import Vocabulary

/// Authorizes the partitions of fetches. A decision stays with its entry until the ACLs or the origin change, so an
/// open session costs one comparison per request.
final class FetchAuthorizer {
    /// What the decisions in a `FetchSet` are valid for.
    struct Basis {
        fileprivate let origin: RequestOrigin
        fileprivate let generation: UInt64
    }

    enum Decision {
        case pending, allowed, denied
    }

    private let loop: LoopEnvironment
    private let grants: GrantCache

    /// Nil if the broker has no authorizer.
    init?(loop: LoopEnvironment) {
        guard loop.hasAuthorizer else { return nil }
        self.loop = loop
        grants = GrantCache(loop: loop)
    }

    /// Required for every replica id but a consumer's.
    func mayActAsReplica(_ context: RequestContext) -> Bool {
        grants.denial(of: .clusterAction, for: context) == nil
    }

    /// Decides again after a change. Denied partitions are queued, so that the client learns of them even if they
    /// are idle.
    func refresh(_ wait: FetchWait) {
        let (set, origin, generation) = (wait.set, wait.context.origin, loop.topology.image.acls.generation)
        if let basis = set.authorized, basis.origin === origin, basis.generation == generation { return }
        let isNew = set.authorized == nil
        set.authorized = Basis(origin: origin, generation: generation)
        if isNew || Canary.keepsRevokedReads.isChosen { return }
        for slot in set.entries.indices where set.entries[slot] != nil {
            set[slot].decision = .pending
            if denial(of: slot, in: wait) != nil { set.enqueue(slot) }
        }
    }

    /// The error to report instead of reading the partition. `refresh` must have run in this call of the loop.
    func denial(of slot: Int, in wait: FetchWait) -> ErrorCode? {
        switch wait.set[slot].decision {
        case .allowed: return nil
        case .denied: return .topicAuthorizationFailed
        case .pending:
            let error = decide(wait.set[slot].topic, wait)
            // An unknown id stays pending, because the topic may be about to arrive.
            if error != .unknownTopicId { wait.set[slot].decision = error == nil ? .allowed : .denied }
            return error
        }
    }

    private func decide(_ topic: FetchRequestFrame.TopicKey, _ wait: FetchWait) -> ErrorCode? {
        let context = wait.context
        if wait.set.follower != nil { return mayActAsReplica(context) ? nil : .topicAuthorizationFailed }
        // Brokers fetch like consumers to repair a batch.
        if wait.isFromPeer, loop.permissions(for: context).isFromBroker { return nil }
        switch topic {
        case .id(let id): return grants.denial(of: Access(.read, .topicID(id)), topic: id, for: context)
        case .name(let name):
            let id = loop.topic(named: name.text)?.id ?? .zero
            return grants.denial(of: Access(.read, .topic(name)), topic: id, for: context)
        }
    }
}
