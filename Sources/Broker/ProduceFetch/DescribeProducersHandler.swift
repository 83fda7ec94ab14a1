import BrokerRuntime
import CommitLog
import Messages
import Partitions
import Requests
import Vocabulary

/// DescribeProducers (61): a partition's idempotent and transactional producers. Source: KIP-664.
struct DescribeProducersHandler: APIHandler {
    typealias Request = DescribeProducersRequest

    let loop: LoopEnvironment

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(
            withoutDuplicates(request), topics: \.topics, \.partitionIndexes, results: \.topics, \.partitions,
            .toLeader(waitMs: 0)
        ) {
            router.denial(of: Access(.read, topic: $0.name))
        } destination: {
            router.leader(ofTopic: $0.name, partition: $1)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request) { _, _, result in result.errorCode = error.rawValue }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        // This may wait for a write, or open a closed log.
        let topology = loop.topology
        let disks = request.topics.flatMap { topic in
            topic.partitionIndexes.compactMap { topology.topic(named: topic.name)?.partition($0)?.disk }
        }
        loop.work.run(in: WorkPlace(maintaining: disks)) {
            Self.describe(request, in: topology)
        } completion: {
            reply.send($0)
        }
    }

    private static func describe(_ request: DescribeProducersRequest, in topology: Topology)
        -> DescribeProducersResponse
    {
        var response = response(to: request) { describe($0, $1, in: topology, &$2) }
        for index in response.topics.indices where !response.topics[index].partitions.isEmpty {
            // The message contains the name, so only the first partition gets it.
            guard let problem = TopicName.problem(response.topics[index].name) else { continue }
            response.topics[index].partitions[0].errorMessage = problem
        }
        return response
    }

    /// A partition may have many producers, so it is described once.
    private static func withoutDuplicates(_ request: DescribeProducersRequest) -> DescribeProducersRequest {
        var request = request
        var seen: Set<TopicPartition> = []
        for (index, topic) in request.topics.enumerated() where TopicName.problem(topic.name) == nil {
            request.topics[index].partitionIndexes.removeAll {
                !seen.insert(TopicPartition(topic: topic.name, partition: $0)).inserted
            }
        }
        return request
    }

    private static func response(
        to request: DescribeProducersRequest,
        describe: (String, Int32, inout DescribeProducersResponse.PartitionResponse) -> Void
    ) -> DescribeProducersResponse {
        var response = DescribeProducersResponse()
        response.topics = withoutDuplicates(request).topics.map { asked in
            var topic = DescribeProducersResponse.TopicResponse(name: asked.name)
            let isValid = TopicName.problem(asked.name) == nil
            topic.partitions = asked.partitionIndexes.map { index in
                var result = DescribeProducersResponse.PartitionResponse(partitionIndex: index)
                if isValid {
                    describe(asked.name, index, &result)
                } else {
                    result.errorCode = ErrorCode.invalidTopicException.rawValue
                }
                return result
            }
            return topic
        }
        return response
    }

    private static func describe(
        _ name: String, _ index: Int32, in topology: Topology,
        _ result: inout DescribeProducersResponse.PartitionResponse
    ) {
        guard let partition = topology.topic(named: name)?.partition(index) else {
            result.errorCode = topology.error(forMissing: index, ofTopicNamed: name).rawValue
            result.errorMessage = "This server does not host this topic-partition."
            return
        }
        do throws(Partition.Failure) {
            let producers = try partition.storage.producers()
            result.activeProducers = producers.sorted { $0.producerID < $1.producerID }.map { producer in
                .init(
                    producerId: producer.producerID, producerEpoch: Int32(producer.producerEpoch),
                    lastSequence: producer.lastSequence, lastTimestamp: producer.lastTimestamp.milliseconds,
                    coordinatorEpoch: producer.coordinatorEpoch,
                    currentTxnStartOffset: producer.currentTransactionStart.value)
            }
        } catch {
            (result.errorCode, result.errorMessage) = (error.code.rawValue, error.message)
        }
    }
}
