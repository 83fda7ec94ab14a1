package import Metadata
package import Vocabulary

/// Identifies the peers of a listener that admits only enrolled nodes.
package enum NodeAdmission {
    /// Every enrolled node has this one. No login gives a principal of its type.
    package static let principal: Principal = Principal("Node:broker")

    /// - Returns: nil if the peer is not enrolled.
    package static func node(on connection: BrokerConnection, in image: ClusterImage) -> BrokerID? {
        guard case .tls(let subject?) = connection.transport else { return nil }
        return image.nodes.enrollment.id(ofSubject: subject)
    }

    package static func refusal(of connection: BrokerConnection) -> String {
        guard case .tls(let subject?) = connection.transport else {
            return "this listener admits only the cluster's nodes, and the peer has no node's certificate"
        }
        return
            "\(subject) is not a node of this cluster: it was removed or replaced, or it joined while this node was "
            + "stopped. If this node finds no quorum, add the peer to controller.quorum.bootstrap.servers"
    }
}
