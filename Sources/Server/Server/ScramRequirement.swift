import Authentication
import BrokerRuntime

/// Finds new clusters that are unusable without the users of `format --add-scram`.
enum ScramRequirement {
    /// - Returns: nil if the first user can be created while the cluster runs.
    static func reason(_ settings: BrokerSettings) -> String? {
        func needsScramUser(_ listener: Listener) -> Bool {
            let security = settings.broker.security[listener.name]
            guard let mechanisms = security.sasl?.mechanisms, !security.allowsPlaintext else { return false }
            return mechanisms.allSatisfy { $0.scram != nil }
        }
        let hasOtherVoters = settings.broker.quorum.places.contains { $0.id != nil }
        if hasOtherVoters, let listener = settings.controllerListeners.first, needsScramUser(listener) {
            return "the voters log in to each other with SCRAM"
        }
        let all = settings.listeners + settings.controllerListeners
        return !all.isEmpty && all.allSatisfy(needsScramUser) ? "every listener requires SCRAM" : nil
    }
}
