package import Loops
package import Messages
package import Requests
package import Vocabulary

/// DescribeCluster (60). Source: KIP-700, KIP-919 (endpoint types), KIP-1073 (fenced brokers).
package final class DescribeClusterHandler: AnyBrokerHandler {
    private let loop: LoopEnvironment

    package init(loop: LoopEnvironment) { self.loop = loop }

    @_optimize(none)
    package static func accesses(of request: DescribeClusterRequest, version: Int16) -> [Access] { [] }

    @_optimize(none)
    package static func errorResponse(to request: DescribeClusterRequest, _ error: ErrorCode, version: Int16)
        -> DescribeClusterResponse
    {
        var response = DescribeClusterResponse()
        response.errorCode = error.rawValue
        return response
    }

    @_optimize(none)
    package func handle(_ request: DescribeClusterRequest, _ reply: Reply<DescribeClusterResponse>) {
        var response = DescribeClusterResponse()
        response.endpointType = 1
        guard request.endpointType == 1 else {
            let isController = request.endpointType == 2
            response.errorCode =
                (isController ? ErrorCode.mismatchedEndpointType : .unsupportedEndpointType).rawValue
            response.errorMessage =
                isController
                ? "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
                : "Unsupported endpoint type \(request.endpointType)"
            return reply.send(response)
        }
        let view = loop.view(for: reply.context)
        (response.clusterId, response.controllerId) = (view.clusterID, view.controllerID.value)
        response.brokers = view.nodes(includingFenced: request.includeFencedBrokers).map { node in
            var broker = DescribeClusterResponse.DescribeClusterBroker()
            (broker.brokerId, broker.host, broker.port) = (node.id.value, node.host, node.port)
            (broker.rack, broker.isFenced) = (node.rack, node.isFenced)
            return broker
        }
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = loop.permissions(for: reply.context).clusterOperations
        }
        reply.send(response)
    }
}
