package import Loops
package import Messages
import Metadata
package import Requests
package import Upkeep
package import Vocabulary

/// UpdateFeatures (57): finalizes feature levels. Source: KIP-584, KIP-1022 (one result for all, from version 2).
package final class UpdateFeaturesHandler: AnyBrokerHandler {
    private let controller: ControllerClient

    package init(controller: ControllerClient) { self.controller = controller }

    package static func accesses(of request: UpdateFeaturesRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    package static func errorResponse(to request: UpdateFeaturesRequest, _ error: ErrorCode, version: Int16)
        -> UpdateFeaturesResponse
    {
        response(to: request, MetadataError(error), version: version)
    }

    package func handle(_ request: UpdateFeaturesRequest, _ reply: Reply<UpdateFeaturesResponse>) {
        if let unknown = request.featureUpdates.first(where: { !(1...3).contains($0.upgradeType) }) {
            let reason =
                "Unknown upgrade type \(unknown.upgradeType). Use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)."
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

    private static func response(to request: UpdateFeaturesRequest, _ error: MetadataError?, version: Int16)
        -> UpdateFeaturesResponse
    {
        var response = UpdateFeaturesResponse()
        if let error { (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message) }
        guard version < 2 else { return response }
        response.results = request.featureUpdates.map { update in
            var result = UpdateFeaturesResponse.UpdatableFeatureResult()
            (result.feature, result.errorCode, result.errorMessage) = (
                update.feature, response.errorCode, response.errorMessage
            )
            return result
        }
        return response
    }
}

extension UpdateFeaturesHandler: AuditedHandler {
    package static func changes(
        _ request: UpdateFeaturesRequest, _ response: UpdateFeaturesResponse, version: Int16
    ) -> [AdminChange] {
        if request.validateOnly { return [] }
        return request.featureUpdates.map {
            AdminChange(
                Access(.alter, .cluster), "set feature \($0.feature) to level \($0.maxVersionLevel)",
                error: response.errorCode)
        }
    }
}
