import BrokerCore
import BrokerRuntime
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// DescribeCluster (60). Source: KIP-700, KIP-919 (endpoint types), KIP-1073 (fenced brokers).
final class DescribeClusterHandler: APIHandler {
    typealias Request = DescribeClusterRequest

    private let loop: LoopEnvironment

    private let features: Features

    init(loop: LoopEnvironment, features: Features) { (self.loop, self.features) = (loop, features) }

    static func accesses(of request: Request, version: Int16) -> [Access] {
        request.includeStatistics ? [Access(.describe, .cluster)] : []
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard request.includeStatistics else { return Route(to: .here) }
        return router.intendedBroker.map { Route(to: $0) } ?? Route(rejecting: .brokerNotAvailable)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let isController = loop.broker.config.controllerListeners.contains(reply.context.origin.listener)
        let own: EndpointType = isController ? .controller : .broker
        var response = Response(
            endpointType: reply.version == 0 ? EndpointType.broker.rawValue : own.rawValue)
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
            let permissions: Permissions = loop.permissions(for: reply.context)
            let redactor: TopicRedactor = permissions.redactor(for: loop.topology.image)
            response.statistics = .init(for: request, of: loop, permissions)
            response.unresolvedTails = .init(on: loop.broker.disks)
            response.unresolvedTails.paths = response.unresolvedTails.paths.map(redactor.partitionDirectory)
            if !isController { response.backupCoverage = .init(loop.configs, redactor) }
            response.featureProblems = (isController ? [] : features.all).flatMap { $0.problems(on: loop) }
                .map {
                    .init(code: $0.code, message: redactor.text($0.message), remedy: redactor.text($0.remedy))
                }
            response.nodesInMaintenance = loop.topology.image.nodes.nodes(marked: .maintenance).map(\.value)
            let config = loop.broker.config
            response.ignoredConfigs = config.ignoredConfigs.entries(
                in: loop.topology.image, of: config.nodeID
            ).map { Response.IgnoredConfig(scope: $0.scope.rawValue, name: $0.name) }
            response.faults = loop.broker.faults(at: loop.now).map { fault in
                .init(
                    nodeId: fault.node.value, cause: fault.cause.rawValue,
                    detail: redactor.text(fault.detail),
                    isDemoted: fault.isDemoted, isRecovering: fault.isRecovering)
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
        of request: Request, by own: EndpointType, _ context: RequestContext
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

    private func describeBrokers(_ request: Request, _ context: RequestContext, in response: inout Response) {
        let view = loop.view(for: context)
        response.controllerId = view.controllerID.value
        response.brokers = view.nodes(includingFenced: request.includeFencedBrokers).map { node in
            .init(
                brokerId: node.id.value, host: node.host, port: node.port, rack: node.rack,
                isFenced: node.isFenced)
        }
    }

    private func describeVoters(in response: inout Response) {
        let leader = loop.topology.controller.value
        response.brokers = loop.broker.quorum.voters.map { voter in
            .init(brokerId: voter.id?.value ?? -1, host: voter.host, port: Int32(voter.port), rack: nil)
        }
        response.controllerId = response.brokers.contains { $0.brokerId == leader } ? leader : -1
    }
}

extension DescribeClusterResponse: ErrorCodeResponse {}
