import HashTreeCollections
import Loops
import Messages
import Metadata
import Vocabulary

/// AlterPartitionReassignments (45), ListPartitionReassignments (46) and ElectLeaders (43). Source: KIP-455, KIP-460.
extension ControlLoop {
    @_optimize(none)
    func handleAlterReassignments(_ message: AlterPartitionReassignmentsRequest, _ request: ControlRequest) {
        let moves = message.topics.flatMap { topic in
            topic.partitions.map {
                Reassignment(topic: topic.name, partition: $0.partitionIndex, replicas: $0.replicas.map { $0.map { BrokerID($0) } })
            }
        }
        let command = MetadataCommand.reassignPartitions(moves, allowsFactorChange: message.allowReplicationFactorChange)
        submit(command, deadline: request.deadline) { [unowned self] outcome in
            var response = AlterPartitionReassignmentsResponse()
            response.allowReplicationFactorChange = message.allowReplicationFactorChange
            // The Java client retries NOT_CONTROLLER only at the top level.
            if case .refused(let error) = outcome, error.code == .notController {
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            }
            for (topic, answers) in byTopic(answers(to: moves.map { ($0.topic, $0.partition) }, outcome)) {
                var result = AlterPartitionReassignmentsResponse.ReassignableTopicResponse()
                result.name = topic
                result.partitions = answers.map { answer in
                    var partition = AlterPartitionReassignmentsResponse.ReassignablePartitionResponse()
                    partition.partitionIndex = answer.partition
                    partition.errorCode = answer.error?.code.rawValue ?? 0
                    partition.errorMessage = answer.error?.code == .noReassignmentInProgress ? nil : answer.error?.message
                    return partition
                }
                response.responses.append(result)
            }
            reply(request.ticket, response)
        }
    }

    func handleElectLeaders(_ message: ElectLeadersRequest, _ request: ControlRequest) {
        let asked = message.topicPartitions.map { topics in
            topics.flatMap { topic in topic.partitions.map { PartitionName(topic: topic.topic, partition: $0) } }
        }
        guard message.electionType == 0 || message.electionType == 1 else {
            let error = MetadataError(.invalidRequest, "Unknown election type \(message.electionType)")
            var response = electionResponse(to: (asked ?? []).map { PartitionAnswer(topic: $0.topic, partition: $0.partition, error: error) })
            response.errorCode = error.code.rawValue
            return reply(request.ticket, response)
        }
        submit(.electLeaders(asked, unclean: message.electionType == 1), deadline: request.deadline) { [unowned self] outcome in
            var outcome = outcome
            // The Java client retries no error of this API: it relies on the broker to wait for a controller.
            if case .refused(let error) = outcome, error.code == .notController {
                let retryEnd = request.ticket.receivedAt.adding(milliseconds: Int64(min(max(0, message.timeoutMs), Self.electionRetryMaxMs)))
                if now.instant < retryEnd, !isStopped { return handleElectLeaders(message, request) }
                outcome = .refused(MetadataError(.requestTimedOut, error.message))
            }
            var response = electionResponse(to: answers(to: (asked ?? []).map { ($0.topic, $0.partition) }, outcome))
            if asked == nil, request.ticket.apiVersion >= 1 {
                if case .refused(let error) = outcome { response.errorCode = error.code.rawValue }
                if case .timedOut = outcome { response.errorCode = ErrorCode.requestTimedOut.rawValue }
            }
            reply(request.ticket, response)
        }
    }

    /// Below the clients' default `request.timeout.ms`, so that they learn the cause.
    private static let electionRetryMaxMs: Int32 = 15_000

    private func electionResponse(to answers: [PartitionAnswer]) -> ElectLeadersResponse {
        var response = ElectLeadersResponse()
        for (topic, answers) in byTopic(answers) {
            var result = ElectLeadersResponse.ReplicaElectionResult()
            result.topic = topic
            result.partitionResult = answers.map { answer in
                var partition = ElectLeadersResponse.PartitionResult()
                partition.partitionId = answer.partition
                partition.errorCode = answer.error?.code.rawValue ?? 0
                partition.errorMessage = answer.error?.message
                return partition
            }
            response.replicaElectionResults.append(result)
        }
        return response
    }

    private func answers(to asked: [(topic: String, partition: Int32)], _ outcome: CommandOutcome) -> [PartitionAnswer] {
        self.outcome(outcome) { reply in
            guard case .partitionsAnswered(let answers) = reply else { return nil }
            return answers
        } refused: { error in
            asked.map { PartitionAnswer(topic: $0.topic, partition: $0.partition, error: error) }
        }
    }

    private func byTopic(_ answers: [PartitionAnswer]) -> [(topic: String, answers: [PartitionAnswer])] {
        Dictionary(grouping: answers, by: \.topic.exact).sorted { $0.key < $1.key }.map { ($0.key.text, $0.value) }
    }

    func listReassignments(_ message: ListPartitionReassignmentsRequest) -> ListPartitionReassignmentsResponse {
        var response = ListPartitionReassignmentsResponse()
        let names = message.topics.map { Dictionary($0.map { ($0.name.exact, Set($0.partitionIndexes)) }) { $0.union($1) } }
        for topic in names.map({ $0.keys.sorted().compactMap { image.topic(named: $0.text) } }) ?? image.topicsByName {
            var result = ListPartitionReassignmentsResponse.OngoingTopicReassignment()
            result.name = topic.name
            for (index, state) in image.partitions(of: topic).enumerated() where state.isMoving {
                guard names?[topic.name]?.contains(Int32(index)) ?? true else { continue }
                var partition = ListPartitionReassignmentsResponse.OngoingPartitionReassignment()
                partition.partitionIndex = Int32(index)
                partition.replicas = state.replicas.map(\.value)
                partition.addingReplicas = state.adding.map(\.value)
                partition.removingReplicas = state.removing.map(\.value)
                result.partitions.append(partition)
            }
            if !result.partitions.isEmpty { response.topics.append(result) }
        }
        return response
    }

    /// UnregisterBroker (64): the cluster forgets a broker that will not come back.
    func handleUnregisterBroker(_ message: UnregisterBrokerRequest, _ request: ControlRequest) {
        if let broker = image.brokers[BrokerID(message.brokerId)], !broker.isFenced {
            // It would not notice, and its partitions have no leader until it is started again.
            var response = UnregisterBrokerResponse()
            (response.errorCode, response.errorMessage) = (ErrorCode.invalidRequest.rawValue, "Broker \(broker.id) is running: stop it first.")
            return reply(request.ticket, response)
        }
        submit(.unregisterBroker(BrokerID(message.brokerId)), deadline: request.deadline) { [unowned self] outcome in
            var response = UnregisterBrokerResponse()
            switch outcome {
            case .done: break
            case .refused(let error): (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            case .timedOut: response.errorCode = ErrorCode.requestTimedOut.rawValue
            }
            reply(request.ticket, response)
        }
    }
}
