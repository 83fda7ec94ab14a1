import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// ElectLeaders (43): preferred and unclean elections. Source: KIP-460.
final class ElectLeadersHandler: AnyBrokerHandler {
    typealias Request = ElectLeadersRequest

    /// Below the clients' default `request.timeout.ms`, so that they learn the cause.
    private static let retryMaxMs: Int32 = 15_000

    /// As in Kafka, the metadata can name the new leaders only after the response. That should be rare.
    private static let handoverWaitMs: Int64 = 500

    private let loop: ControlEnvironment
    private let controller: ControllerClient

    init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = response(to: request, .refused(MetadataError(error)))
        if version >= 1 { response.errorCode = error.rawValue }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard request.electionType == 0 || request.electionType == 1 else {
            var response = Self.response(
                to: request,
                .refused(MetadataError(.invalidRequest, "Unknown election type \(request.electionType)")))
            response.errorCode = ErrorCode.invalidRequest.rawValue
            return reply.send(response)
        }
        let command = MetadataCommand.electLeaders(
            Self.partitions(in: request), unclean: request.electionType == 1)
        controller.submit(command, deadline: reply.context.deadline(afterMs: request.timeoutMs)) {
            [unowned self] outcome in
            var outcome = outcome
            // The Java client retries no error of this API. It relies on the broker to wait for a controller.
            if let error = outcome.error, error.code == .notController {
                let retryEnd = reply.context.deadline(afterMs: min(request.timeoutMs, Self.retryMaxMs))
                if loop.now < retryEnd, !loop.isStopped { return handle(request, reply) }
                outcome = .refused(MetadataError(.requestTimedOut, error.message))
            }
            var response = Self.response(to: request, outcome)
            if request.topicPartitions == nil, reply.version >= 1 {
                response.errorCode = outcome.error?.code.rawValue ?? 0
            }
            let deadline: Instant = reply.context.deadline(afterMs: request.timeoutMs)
            send(response, reply, by: min(deadline, loop.now.adding(milliseconds: Self.handoverWaitMs)))
        }
    }

    /// Waits for the handovers that the elections have begun.
    private func send(_ response: Response, _ reply: Reply<Response>, by deadline: Instant) {
        let isHandingOver: Bool = response.replicaElectionResults.contains { topic in
            topic.partitionResult.contains {
                let state = loop.image.partition(
                    TopicPartition(topic: topic.topic, partition: $0.partitionId))
                return $0.errorCode == 0 && state.map { $0.nextLeader != .none } == true
            }
        }
        guard isHandingOver, loop.now < deadline else { return reply.send(response) }
        loop.after(ms: 5) { [unowned self] in send(response, reply, by: deadline) }
    }

    /// Nil: all partitions.
    private static func partitions(in request: Request) -> [TopicPartition]? {
        request.topicPartitions?.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
    }

    private static func response(to request: Request, _ outcome: CommandOutcome) -> Response {
        var response = Response()
        response.replicaElectionResults = outcome.resultsByTopic(for: partitions(in: request) ?? []).map {
            name, results in
            var topic = Response.ReplicaElectionResult(topic: name)
            topic.partitionResult = results.map { result in
                .init(
                    partitionId: result.partition, errorCode: result.error?.code.rawValue ?? 0,
                    errorMessage: result.error?.message)
            }
            return topic
        }
        return response
    }
}

extension ElectLeadersHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let kind = request.electionType == 1 ? "unclean" : "preferred"
        guard response.errorCode == 0 else {
            return [AdminChange(Access(.alter, .cluster), "elect \(kind) leaders", error: response.errorCode)]
        }
        return response.replicaElectionResults.flatMap { topic in
            let name = topic.topic
            return topic.partitionResult.filter { $0.errorCode != ErrorCode.electionNotNeeded.rawValue }.map {
                AdminChange(
                    Access(.alter, .cluster), "elect \(kind) leader of \(name)-\($0.partitionId)",
                    error: $0.errorCode)
            }
        }
    }
}
