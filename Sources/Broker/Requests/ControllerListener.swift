import Authentication
package import BrokerRuntime
import HashTreeCollections
import Messages
package import Metadata

/// What Kafka's admin clients may request on a controller listener (KIP-919).
package enum ControllerListener {
    /// The admin APIs of Kafka's controllers. Without Metadata, no client mistakes the listener for a broker's.
    package static func serves(_ apiKey: Int16) -> Bool {
        switch ApiKey(rawValue: apiKey) {
        case .apiVersions, .saslHandshake, .saslAuthenticate,
            .describeCluster, .describeQuorum, .addRaftVoter, .removeRaftVoter, .unregisterBroker,
            .updateFeatures,
            .describeConfigs, .alterConfigs, .incrementalAlterConfigs,
            .createTopics, .deleteTopics, .createPartitions,
            .alterPartitionReassignments, .listPartitionReassignments, .electLeaders,
            .describeAcls, .createAcls, .deleteAcls, .alterClientQuotas,
            .describeUserScramCredentials, .alterUserScramCredentials,
            .createDelegationToken, .renewDelegationToken, .expireDelegationToken, .describeDelegationToken:
            true
        default: false
        }
    }

    /// What a client needs to log in, or to learn why it is refused.
    static func isGreeting(_ apiKey: Int16) -> Bool {
        [.apiVersions, .saslHandshake, .saslAuthenticate, .describeCluster].contains(ApiKey(rawValue: apiKey))
    }

    package static let anonymousRefusal: String =
        "The cluster's clients must authenticate, but this controller listener has not authenticated the client. "
        + "Use a broker's listener, secure this one, or set controller.listener.allow.anonymous=true."

    /// A listener that is open for the sake of the quorum must not become a way around the brokers' authentication.
    /// ACLs do not prevent that, since `User:ANONYMOUS` is then usually a super user.
    @_optimize(none)
    package static func refuses(_ origin: RequestOrigin, _ config: BrokerConfig, in image: ClusterImage)
        -> Bool
    {
        if origin.isAuthenticated || config.allowsAnonymousControllerClients { return false }
        guard config.isControllerOnly else { return config.authenticatesAllClients }
        // A registration does not say whether an SSL listener requires certificates. It may, unless this one is SSL too.
        let security = config.security[origin.listener]
        let unauthenticated: [Int16] =
            security.securityProtocol.usesTLS && !security.allowsPlaintext ? [0, 1] : [0]
        return !image.brokers.isEmpty
            && !image.brokers.values.contains {
                $0.endpoints.contains { unauthenticated.contains($0.securityProtocol) }
            }
    }
}
