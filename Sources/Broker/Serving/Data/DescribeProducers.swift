import CommitLog
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Vocabulary

/// DescribeProducers (61): who produces idempotently to a partition. Source: KIP-664.
extension DataLoop {
    @_optimize(none)
    func handleDescribeProducers(_ request: DescribeProducersRequest, _ context: RequestContext) {
        var response = DescribeProducersResponse()
        // Each partition once: it may have many producers.
        var described: Set<TopicPartition> = []
        response.topics = request.topics.map { asked in
            var topic = DescribeProducersResponse.TopicResponse()
            topic.name = asked.name
            if let problem = TopicName.problem(asked.name) {
                topic.partitions = asked.partitionIndexes.enumerated().map { place, index in
                    var result = DescribeProducersResponse.PartitionResponse()
                    (result.partitionIndex, result.errorCode) = (index, ErrorCode.invalidTopicException.rawValue)
                    // It has the name in it.
                    if place == 0 { result.errorMessage = problem }
                    return result
                }
                return topic
            }
            topic.partitions = asked.partitionIndexes
                .filter { described.insert(TopicPartition(topic: asked.name, partition: $0)).inserted }
                .map { producers(of: asked.name, $0) }
            return topic
        }
        reply(context, response)
    }

    private func producers(of name: String, _ index: Int32) -> DescribeProducersResponse.PartitionResponse {
        var result = DescribeProducersResponse.PartitionResponse()
        result.partitionIndex = index
        guard let partition = topology.byName[name]?.partition(index) else {
            result.errorCode = topology.error(forMissing: index, ofTopicNamed: name).rawValue
            result.errorMessage = "This server does not host this topic-partition."
            return result
        }
        do throws(Partition.Failure) {
            result.activeProducers = try partition.withLog { log, _ in log.producers }.sorted { $0.producerID < $1.producerID }.map { producer in
                var state = DescribeProducersResponse.ProducerState()
                state.producerId = producer.producerID
                state.producerEpoch = Int32(producer.producerEpoch)
                state.lastSequence = producer.lastSequence
                state.lastTimestamp = producer.lastTimestamp.milliseconds
                state.coordinatorEpoch = producer.coordinatorEpoch
                state.currentTxnStartOffset = producer.currentTransactionStart.value
                return state
            }
        } catch {
            result.errorCode = error.code.rawValue
            result.errorMessage = error.message
        }
        return result
    }
}
