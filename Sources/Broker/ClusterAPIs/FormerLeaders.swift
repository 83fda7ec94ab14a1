import BrokerRuntime
import Messages
import Requests
import Vocabulary

/// Keeps a broker that has just died in the Metadata responses that tell librdkafka of its successors.
///
/// If one response both drops a broker and moves its partitions, librdkafka's thread for that broker can undo the move
/// as it ends. The partition then waits up to a second for the client's next scan.
///
/// The broker is still dropped where listing it would do harm:
/// - Other clients could pick it for a request. librdkafka's admin client would wait for it to list its groups, and
///   its consumer would look for a new coordinator later. By default, only its producer allows auto-creation.
/// - If it is silent rather than dead, only dropping it ends librdkafka's requests to it.
/// - librdkafka keeps the reconnect backoff of a listed broker, and resets that only after 10 s without an attempt.
///   Over repeated crashes, the backoff would grow to 10 s and delay the client once the broker leads again.
struct FormerLeaders {
    /// By then, the backoff from an earlier crash has run out and has been reset.
    private static let stableMs: Int64 = 20_000

    let loop: LoopEnvironment
    let connections: ClientConnections

    func add(
        to response: inout MetadataResponse, of request: MetadataRequest, in view: ClusterView,
        for context: RequestContext
    ) {
        guard request.allowAutoTopicCreation else { return }
        let dead = loop.broker.quorum.lostPeers.recent(at: loop.now, connectedForMs: Self.stableMs)
        guard !dead.isEmpty, !response.topics.isEmpty, isLibrdkafka(context) else { return }
        for node in view.nodes(includingFenced: true) where node.isFenced && dead.contains(node.id) {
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
