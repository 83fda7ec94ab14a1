import HashTreeCollections
package import Metadata

extension BrokerConfig {
    /// Whether a peer may act as a broker. As in Kafka, that is the permission CLUSTER_ACTION, which everyone
    /// has if there is no authorizer.
    package func isBroker(_ origin: RequestOrigin, in image: ClusterImage) -> Bool {
        guard let authorizer else { return true }
        // An image without brokers has no ACLs yet, and `allow.everyone.if.no.acl.found` must not decide.
        if image.brokers.isEmpty { return authorizer.isSuperUser(origin.principal) }
        return authorizer.allows(.clusterAction, for: origin, acls: image.acls)
    }
}
