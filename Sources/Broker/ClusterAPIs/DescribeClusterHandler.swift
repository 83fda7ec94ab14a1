import BrokerCore
import BrokerRuntime
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// DescribeCluster (60). Source: KIP-700, KIP-919 (endpoint types), KIP-1073 (fenced brokers).
final class DescribeClusterHandler: APIHandler {
    private let loop: LoopEnvironment

    private let features: Features

    init(loop: LoopEnvironment, features: Features) { (self.loop, self.features) = (loop, features) }

    static func accesses(of request: DescribeClusterRequest, version: Int16) -> [Access] {
        request.includeStatistics ? [Access(.describe, .cluster)] : []
    }

    static func route(_ request: DescribeClusterRequest, with router: Router) -> Route<
        DescribeClusterRequest
    > {
        guard request.includeStatistics else { return Route(to: .here) }
        return router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .brokerNotAvailable)
    }

    func handle(_ request: DescribeClusterRequest, _ reply: Reply<DescribeClusterResponse>) {
        let isController = loop.broker.config.controllerListeners.contains(reply.context.origin.listener)
        let own: EndpointType = isController ? .controller : .broker
        var response = DescribeClusterResponse()
        response.endpointType = reply.version == 0 ? EndpointType.broker.rawValue : own.rawValue
        if let (code, message) = rejection(of: request, by: own, reply.context) {
            (response.errorCode, response.errorMessage) = (code.rawValue, message)
            return reply.send(response)
        }
        response.clusterId = loop.broker.clusterID
        if isController {
            describeVoters(in: &response)
        } else {
            describeBrokers(request, reply.context, in: &response)
        }
        if request.includeStatistics {
            response.statistics = .init(for: request, of: loop)
            response.unresolvedTails = .init(on: loop.broker.disks)
            response.featureProblems = (isController ? [] : features.all).flatMap { $0.problems(on: loop) }
                .map {
                    var problem = DescribeClusterResponse.FeatureProblem()
                    (problem.code, problem.message, problem.remedy) = $0
                    return problem
                }
            let config = loop.broker.config
            response.ignoredConfigs = config.ignoredConfigs.entries(
                in: loop.topology.image, of: config.nodeID
            ).map {
                var entry = DescribeClusterResponse.IgnoredConfig()
                (entry.scope, entry.name) = ($0.scope.rawValue, $0.name)
                return entry
            }
            response.faults = loop.broker.faults(at: loop.now).map { fault in
                var entry = DescribeClusterResponse.Fault()
                (entry.nodeId, entry.cause, entry.detail) = (
                    fault.node.value, fault.cause.rawValue, fault.detail
                )
                (entry.isDemoted, entry.isRecovering) = (fault.isDemoted, fault.isRecovering)
                return entry
            }
        }
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = loop.permissions(for: reply.context).clusterOperations
        }
        reply.send(response)
    }

    private enum EndpointType: Int8 {
        case broker = 1
        case controller = 2

        var name: String { self == .broker ? "BROKER" : "CONTROLLER" }
    }

    private func rejection(
        of request: DescribeClusterRequest, by own: EndpointType, _ context: RequestContext
    ) -> (ErrorCode, String)? {
        if own == .controller,
            ControllerListener.refuses(context.origin, loop.broker.config, in: loop.topology.image)
        {
            return (.clusterAuthorizationFailed, ControllerListener.anonymousRefusal)
        }
        // As in Kafka, a controller requires this of every client, since they all begin with this request.
        if own == .controller,
            let denial = loop.permissions(for: context).denial(of: Access(.alter, .cluster))
        {
            return (
                denial, "A client of the controller listener needs an ACL that allows ALTER on the cluster."
            )
        }
        guard let wanted = EndpointType(rawValue: request.endpointType) else {
            return (.unsupportedEndpointType, "Unsupported endpoint type \(request.endpointType)")
        }
        if wanted == own { return nil }
        return (
            context.version == 0 ? .invalidRequest : .mismatchedEndpointType,
            "The request was sent to an endpoint of type \(own.name), but we wanted an endpoint of type \(wanted.name)"
        )
    }

    private func describeBrokers(
        _ request: DescribeClusterRequest, _ context: RequestContext,
        in response: inout DescribeClusterResponse
    ) {
        let view = loop.view(for: context)
        response.controllerId = view.controllerID.value
        response.brokers = view.nodes(includingFenced: request.includeFencedBrokers).map { node in
            var broker = DescribeClusterResponse.DescribeClusterBroker()
            (broker.brokerId, broker.host, broker.port) = (node.id.value, node.host, node.port)
            (broker.rack, broker.isFenced) = (node.rack, node.isFenced)
            return broker
        }
    }

    private func describeVoters(in response: inout DescribeClusterResponse) {
        let leader = loop.topology.controller.value
        response.brokers = loop.broker.quorum.voters.map { voter in
            var node = DescribeClusterResponse.DescribeClusterBroker()
            (node.brokerId, node.host, node.port) = (voter.id?.value ?? -1, voter.host, Int32(voter.port))
            node.rack = nil
            return node
        }
        response.controllerId = response.brokers.contains { $0.brokerId == leader } ? leader : -1
    }
}

extension DescribeClusterResponse: ErrorCodeResponse {}
