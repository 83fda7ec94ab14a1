import Messages
import Vocabulary

/// What is kept of a member, in Kafka's own records.
extension ConsumerMember {
    var metadataRecord: ConsumerRecord {
        var value = ConsumerGroupMemberMetadataValue(
            instanceId: instanceID, rackId: rackID, clientId: clientID, clientHost: host,
            subscribedTopicNames: topics.map(\.text), subscribedTopicRegex: pattern?.text,
            rebalanceTimeoutMs: rebalanceTimeoutMs, serverAssignor: assignor)
        value.classicMemberMetadata = classic.map { classic in
            .init(
                sessionTimeoutMs: classic.sessionTimeoutMs,
                supportedProtocols: classic.protocols.map { .init(name: $0.name, metadata: $0.metadata) })
        }
        return .metadata(member: id, value)
    }

    mutating func apply(_ value: ConsumerGroupMemberMetadataValue) {
        (instanceID, rackID, clientID, host) = (value.instanceId, value.rackId, value.clientId, value.clientHost)
        (topics, pattern) = (value.subscribedTopicNames.map(\.exact), value.subscribedTopicRegex?.exact)
        (rebalanceTimeoutMs, assignor) = (value.rebalanceTimeoutMs, value.serverAssignor)
        classic = value.classicMemberMetadata.map { form in
            Classic(
                sessionTimeoutMs: form.sessionTimeoutMs,
                protocols: form.supportedProtocols.map { wish in
                    JoinGroupRequest.JoinGroupRequestProtocol(name: wish.name, metadata: wish.metadata)
                })
        }
    }

    var assignmentRecord: ConsumerRecord {
        let value = ConsumerGroupCurrentMemberAssignmentValue(
            memberEpoch: epoch, previousMemberEpoch: previousEpoch, state: state.rawValue,
            assignedPartitions: Self.stored(assigned), partitionsPendingRevocation: Self.stored(revoking))
        return .current(member: id, value)
    }

    mutating func apply(_ value: ConsumerGroupCurrentMemberAssignmentValue) {
        guard let state = State(rawValue: value.state) else { invariantFailed("decoding checks the state") }
        (epoch, previousEpoch, self.state) = (value.memberEpoch, value.previousMemberEpoch, state)
        (assigned, revoking) = (Self.held(value.assignedPartitions, epoch), Self.held(value.partitionsPendingRevocation, epoch))
    }

    private static func stored(_ held: HeldPartitions) -> [ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions] {
        held.epochs.sorted { $0.key < $1.key }.map { topic, partitions in
            let sorted = partitions.sorted { $0.key < $1.key }
            return ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions(
                topicId: topic, partitions: sorted.map(\.key), assignmentEpochs: sorted.map(\.value))
        }
    }

    private static func held(_ stored: [ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions], _ epoch: Int32) -> HeldPartitions {
        var held = HeldPartitions()
        for one in stored {
            for (index, partition) in one.partitions.enumerated() {
                let epochs = one.assignmentEpochs ?? []
                held[one.topicId, partition] = index < epochs.count ? epochs[index] : epoch
            }
        }
        return held
    }
}
