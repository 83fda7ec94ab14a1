import BrokerRuntime
import Messages
import Requests
import Vocabulary

/// Keeps a broker that has just been fenced in the Metadata responses that tell librdkafka of its successors.
///
/// If one response both drops a broker and moves its partitions, librdkafka's thread for that broker can undo the move
/// as it ends. The partition then waits up to a second for the client's next scan. Other clients could pick the dead
/// broker for a request, so they do not get it.
struct FormerLeaders {
    let loop: LoopEnvironment
    let connections: ClientConnections

    func add(to response: inout MetadataResponse, in view: ClusterView, for context: RequestContext) {
        let fenced = loop.broker.quorum.lostPeers.recentlyFenced(at: loop.now)
        guard !fenced.isEmpty, !response.topics.isEmpty, isLibrdkafka(context) else { return }
        for node in view.nodes(includingFenced: true)
        where node.isFenced && node.id != loop.nodeID && fenced.contains(node.id) {
            response.brokers.append(
                .init(nodeId: node.id.value, host: node.host, port: node.port, rack: node.rack))
        }
    }

    /// Its bindings send their own names (KIP-511).
    private func isLibrdkafka(_ context: RequestContext) -> Bool {
        guard let usage = connections[context.origin.connection]?.usage else { return false }
        return usage.softwareName.hasPrefix("confluent-kafka")
            || "\(usage.softwareName)-\(usage.softwareVersion)".split { $0 == "-" }.contains {
                $0.hasSuffix("rdkafka")
            }
    }
}
