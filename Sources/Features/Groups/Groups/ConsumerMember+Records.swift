import Messages
import Vocabulary

/// What is kept of a member, in Kafka's own records.
extension ConsumerMember {
    var metadataRecord: ConsumerRecord {
        var value = ConsumerGroupMemberMetadataValue()
        (value.instanceId, value.rackId, value.clientId, value.clientHost) = (instanceID, rackID, clientID, host)
        (value.subscribedTopicNames, value.subscribedTopicRegex) = (topics.map(\.text), pattern?.text)
        (value.rebalanceTimeoutMs, value.serverAssignor) = (rebalanceTimeoutMs, assignor)
        value.classicMemberMetadata = classic.map { classic in
            var form = ConsumerGroupMemberMetadataValue.ClassicMemberMetadata()
            form.sessionTimeoutMs = classic.sessionTimeoutMs
            form.supportedProtocols = classic.protocols.map { wish in
                var one = ConsumerGroupMemberMetadataValue.ClassicProtocol()
                (one.name, one.metadata) = (wish.name, wish.metadata)
                return one
            }
            return form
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
                    var one = JoinGroupRequest.JoinGroupRequestProtocol()
                    (one.name, one.metadata) = (wish.name, wish.metadata)
                    return one
                })
        }
    }

    var assignmentRecord: ConsumerRecord {
        var value = ConsumerGroupCurrentMemberAssignmentValue()
        (value.memberEpoch, value.previousMemberEpoch, value.state) = (epoch, previousEpoch, state.rawValue)
        (value.assignedPartitions, value.partitionsPendingRevocation) = (Self.stored(assigned), Self.stored(revoking))
        return .current(member: id, value)
    }

    mutating func apply(_ value: ConsumerGroupCurrentMemberAssignmentValue) {
        guard let state = State(rawValue: value.state) else { invariantFailed("decoding checks the state") }
        (epoch, previousEpoch, self.state) = (value.memberEpoch, value.previousMemberEpoch, state)
        (assigned, revoking) = (Self.held(value.assignedPartitions, epoch), Self.held(value.partitionsPendingRevocation, epoch))
    }

    private static func stored(_ held: HeldPartitions) -> [ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions] {
        held.epochs.sorted { $0.key < $1.key }.map { topic, partitions in
            var one = ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions()
            let sorted = partitions.sorted { $0.key < $1.key }
            (one.topicId, one.partitions, one.assignmentEpochs) = (topic, sorted.map(\.key), sorted.map(\.value))
            return one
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
