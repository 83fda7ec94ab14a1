import Admin
import BrokerRuntime
import ClientRuntime
import JSONValues
import Messages
import Metadata
import Server
import Vocabulary

/// The check of `needletail cluster can-stop`.
struct StopEndpoint {
    let call: APICall

    func json() throws -> JSON {
        let words = (call.text("nodes") ?? "").split(separator: ",", omittingEmptySubsequences: false)
        let parsed = words.compactMap { Int32($0) }
        guard parsed.count == words.count else {
            throw APIError.invalid("nodes must be a comma-separated list of node ids.")
        }
        let (ids, own) = (Set(parsed), call.host.broker.config.nodeID.value)
        var facts = try ClusterReport(call, includesBalance: false).facts
        facts.quorum = try StopCheck.confirmedQuorum(through: call.admin) {
            let pending = call.kafka.send(
                AdminRequests.describeQuorum(), timeoutMs: KafkaSession.detailTimeoutMs)
            return ClusterReport.quorum(in: try pending.responseInTime())
        }
        if facts.quorum != nil,
            facts.faults.contains(where: { $0.nodeId == own && $0.cause == "stale_metadata" })
        {
            throw APIError(503, "NOT_READY", "This broker's metadata is stale. Ask another broker.")
        }
        facts.topics =
            ClusterIndex.summarize(call.image, including: Set(ids.map { BrokerID($0) })).notableTopics
        var moves: [TopicPartition: StopCheck.Move] = [:]
        for topic in facts.topics.keys.compactMap(call.image.topic(named:)) {
            facts.minInSync[topic.name] = call.minInSyncReplicas(of: topic.name)
            for (index, state) in call.image.partitions(of: topic).enumerated() where state.isMoving {
                moves[TopicPartition(topic: topic.name, partition: Int32(index))] = (
                    state.targetReplicas.map(\.value), state.adding.map(\.value)
                )
            }
        }
        let check = StopCheck(
            facts, moves: moves, acceptsUnavoidable: call.parameters["acceptUnavoidable"]?.isTrue == true)
        if let id = check.unknownNode(among: ids) {
            throw APIError(404, "NOT_FOUND", "The cluster has no node \(id).")
        }
        return call.redactingFindings(in: StopCheck.json(of: check.obstacles(toStopping: ids)))
    }
}
