import BrokerRuntime
import Metadata
import Partitions
import Vocabulary

/// Closes the connections of a node when its enrollment ends.
package final class RemovedNodeConnections: LoopService {
    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private var known: [BrokerID: EnrolledNode]

    package init(loop: LoopEnvironment, connections: ClientConnections) {
        (self.loop, self.connections, known) = (loop, connections, loop.topology.image.nodes.enrollment.nodes)
    }

    package func advance() {
        let image: ClusterImage = loop.topology.image
        guard exchange(&known, with: image.nodes.enrollment.nodes) != known else { return }
        let removed = connections.all.filter {
            loop.broker.config.security[$0.listener].admitsOnlyNodes && $0.client.isAuthenticationComplete
                && NodeAdmission.node(on: $0, in: image) == nil
        }
        for connection in removed.sorted(by: { $0.id < $1.id }) {
            connections.authenticator.refuse(connection, NodeAdmission.refusal(of: connection))
        }
    }
}
