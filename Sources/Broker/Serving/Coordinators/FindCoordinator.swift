import HashTreeCollections
import Loops
package import Messages
import Metadata
import Partitions
import Vocabulary

/// FindCoordinator (10): which broker keeps a group, or a transactional id. Source: KIP-699 (several at once).
extension ClusterView {
    private static func kind(_ keyType: Int8) -> CoordinatorShard.Kind? { [0: .groups, 1: .transactions][keyType] }

    /// The topic that is to be made before this can be answered.
    package func topicMissing(for request: FindCoordinatorRequest) -> String? {
        Self.kind(request.keyType).flatMap { image.topicIDs[$0.topic] == nil ? $0.topic : nil }
    }

    package func findCoordinator(_ request: FindCoordinatorRequest, version: Int16) -> FindCoordinatorResponse {
        var answer = FindCoordinatorResponse()
        let keys = version >= 4 ? request.coordinatorKeys : [request.key]
        let nodes = Dictionary(uniqueKeysWithValues: nodes(includingFenced: false).map { ($0.id, $0) })
        let found = keys.map { coordinator(of: $0, type: request.keyType, among: nodes) }
        if version >= 4 {
            answer.coordinators = found
        } else {
            (answer.errorCode, answer.errorMessage) = (found[0].errorCode, found[0].errorMessage)
            (answer.nodeId, answer.host, answer.port) = (found[0].nodeId, found[0].host, found[0].port)
        }
        return answer
    }

    private func coordinator(of key: String, type: Int8, among nodes: [BrokerID: Node]) -> FindCoordinatorResponse.Coordinator {
        var answer = FindCoordinatorResponse.Coordinator()
        answer.key = key
        (answer.nodeId, answer.port, answer.errorMessage) = (-1, -1, nil)
        guard let kind = Self.kind(type) else {
            answer.errorCode = ErrorCode.invalidRequest.rawValue
            answer.errorMessage = "Unsupported coordinator type \(type)."
            return answer
        }
        answer.errorCode = ErrorCode.coordinatorNotAvailable.rawValue
        guard let topic = image.topic(named: kind.topic),
            let partition = image.partition(topic.id, CoordinatorShards.partition(of: key, count: topic.partitionCount)),
            let node = nodes[partition.leader]
        else { return answer }
        answer.errorCode = 0
        (answer.nodeId, answer.host, answer.port) = (node.id.value, node.host, node.port)
        return answer
    }
}

extension DataLoop {
    func handleFindCoordinator(_ request: FindCoordinatorRequest, _ context: RequestContext) {
        let view = view(context)
        // The control loop has it made, and answers.
        if view.topicMissing(for: request) != nil { return forward(request, context) }
        reply(context, view.findCoordinator(request, version: context.version))
    }
}
