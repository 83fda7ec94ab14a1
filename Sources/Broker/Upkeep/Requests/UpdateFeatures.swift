import Loops
import Messages
import Metadata
import Vocabulary

/// UpdateFeatures (57): at which levels the cluster works. Source: KIP-584, KIP-1022 (one answer for all, from version 2 on).
extension ControlLoop {
    @_optimize(none)
    func handleUpdateFeatures(_ message: UpdateFeaturesRequest, _ request: ControlRequest) {
        let updates = message.featureUpdates.map { update in
            let allows = request.ticket.apiVersion == 0 ? update.allowDowngrade : update.upgradeType > 1
            return FeatureUpdate(name: update.feature, level: update.maxVersionLevel, allowsDowngrade: allows)
        }
        let finish = { [unowned self] (outcome: CommandOutcome) in
            var response = UpdateFeaturesResponse()
            switch outcome {
            case .done: break
            case .refused(let error): (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            case .timedOut: response.errorCode = ErrorCode.requestTimedOut.rawValue
            }
            if request.ticket.apiVersion < 2 {
                response.results = updates.map { update in
                    var result = UpdateFeaturesResponse.UpdatableFeatureResult()
                    result.feature = update.name
                    (result.errorCode, result.errorMessage) = (response.errorCode, response.errorMessage)
                    return result
                }
            }
            reply(request.ticket, response)
        }
        if let unknown = message.featureUpdates.first(where: { !(1...3).contains($0.upgradeType) }) {
            let reason = "Unknown upgrade type \(unknown.upgradeType). Use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)."
            return finish(.refused(MetadataError(.invalidUpdateVersion, reason)))
        }
        submit(.updateFeatures(updates, validateOnly: message.validateOnly), deadline: request.deadline, finish: finish)
    }
}
