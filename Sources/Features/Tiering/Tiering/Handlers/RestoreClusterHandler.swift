import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// RestoreCluster (9005): fills an empty cluster from a restore point, takes over the original's objects, or resets a lost bucket.
struct RestoreClusterHandler: APIHandler {
    typealias Request = RestoreClusterRequest

    let loop: ControlEnvironment
    let controller: ControllerClient

    /// It uses the broker's credentials at a location of the caller's choice, and adds users and ACLs.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.alter, .cluster), .clusterAction]
    }

    /// Each broker must check its own store before a reset, also behind a shared address.
    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard request.resetsBucket else { return Route(to: .here) }
        return router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .brokerNotAvailable)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        func respond(_ result: Result<RestorePlan?, MetadataError>) {
            var response = (try? result.get()).map(Self.describe) ?? RestoreClusterResponse()
            if case .failure(let error) = result {
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            }
            reply.send(response)
        }
        let ownership = BucketOwnership(loop: loop, controller: controller, isDryRun: request.validateOnly) {
            respond($0.map { .failure($0) } ?? .success(nil))
        }
        if request.resetsBucket { return ownership.resetStore(force: request.force) }
        if request.originalIsGone {
            return ownership.ownSources(force: request.force, since: request.history)
        }
        do {
            try ClusterRestore(from: request.url, loop: loop, controller: controller, completion: respond)
                .restore(
                    history: request.history == .zero ? nil : request.history,
                    at: request.timestamp < 0 ? nil : Timestamp(milliseconds: request.timestamp),
                    isDryRun: request.validateOnly, acceptsDamage: request.force,
                    keepsExpired: request.keepsExpired, requiresRecords: request.requiresRecords)
        } catch {
            respond(.failure(error))
        }
    }

    private static func describe(_ plan: RestorePlan) -> RestoreClusterResponse {
        RestoreClusterResponse(
            clusterId: plan.clusterID, history: plan.history, timestamp: plan.time.milliseconds,
            topics: plan.topics.map { planned in
                .init(
                    name: planned.name, partitions: planned.partitions,
                    replicationFactor: Int32(planned.replicationFactor), remoteBytes: planned.remoteBytes,
                    hasRecords: planned.hasRecords)
            },
            users: Int32(plan.counts.users), acls: Int32(plan.counts.acls), quotas: Int32(plan.counts.quotas),
            znodes: Int64(plan.counts.znodes), warnings: plan.warnings)
    }
}

extension RestoreClusterHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let change =
            request.resetsBucket
            ? "reset the bucket"
            : request.originalIsGone
                ? "take over the original cluster's objects" : "restore history \(response.history)"
        return request.validateOnly
            ? [] : [AdminChange(Access(.alter, .cluster), change, error: response.errorCode)]
    }
}

extension RestoreClusterResponse: ErrorCodeResponse {}
