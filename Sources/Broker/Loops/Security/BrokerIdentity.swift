import HashTreeCollections
package import Metadata

extension BrokerConfig {
    /// Whether a peer may act as a broker. As in Kafka, that is the permission CLUSTER_ACTION, which everyone
    /// has if there is no authorizer.
    package func isBroker(_ origin: RequestOrigin, in image: ClusterImage) -> Bool {
        guard let authorizer else { return true }
        return authorizer.allows(Access(.clusterAction, .cluster), for: origin)
    }
}
