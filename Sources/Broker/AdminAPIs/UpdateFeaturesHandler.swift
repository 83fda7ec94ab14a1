import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// UpdateFeatures (57): finalizes feature levels. Source: KIP-584, KIP-1022 (one result for all, from version 2).
struct UpdateFeaturesHandler: AnyBrokerHandler {
    typealias Request = UpdateFeaturesRequest

    let controller: ControllerClient

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request, MetadataError(error), version: version)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        if let reason = request.featureUpdates.compactMap({
            Self.problem(with: $0, from: reply.context.origin)
        }).first {
            return reply.send(
                Self.response(
                    to: request, MetadataError(.invalidUpdateVersion, reason), version: reply.version))
        }
        let updates = request.featureUpdates.map {
            FeatureUpdate(
                name: $0.feature == MetadataVersion.qualifiedFeature ? MetadataVersion.feature : $0.feature,
                level: $0.maxVersionLevel,
                allowsDowngrade: reply.version == 0 ? $0.allowDowngrade : $0.upgradeType > 1)
        }
        controller.submit(
            .updateFeatures(updates, validateOnly: request.validateOnly),
            deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) {
            reply.send(Self.response(to: request, $0.error, version: reply.version))
        }
    }

    private static func problem(
        with update: Request.FeatureUpdateKey, from origin: RequestOrigin
    ) -> String? {
        guard (1...3).contains(update.upgradeType) else {
            return
                "Unknown upgrade type \(update.upgradeType). Use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)."
        }
        // The levels of old Kafka releases are also levels of ours, which the controller would finalize.
        let (level, fixed) = (update.maxVersionLevel, MetadataVersion.kafkaLevel)
        guard origin.usesKafkaLevels, update.feature == MetadataVersion.feature, level != fixed else {
            return nil
        }
        return
            "Invalid update version \(level) for feature \(update.feature). The cluster is at level \(fixed) (4.3-IV0), "
            + "which cannot be \(level < fixed ? "downgraded" : "raised"). Needletail's own level is \(MetadataVersion.qualifiedFeature)."
    }

    private static func response(to request: Request, _ error: MetadataError?, version: Int16) -> Response {
        var response = Response()
        if let error { (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message) }
        guard version < 2 else { return response }
        response.results = request.featureUpdates.map { update in
            .init(feature: update.feature, errorCode: response.errorCode, errorMessage: response.errorMessage)
        }
        return response
    }
}

extension UpdateFeaturesHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        if request.validateOnly { return [] }
        return request.featureUpdates.map {
            AdminChange(
                Access(.alter, .cluster), "set feature \($0.feature) to level \($0.maxVersionLevel)",
                error: response.errorCode)
        }
    }
}
