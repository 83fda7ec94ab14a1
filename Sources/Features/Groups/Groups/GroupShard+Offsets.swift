package import Coordinators
package import Messages
import Metadata
package import Vocabulary

extension GroupShard {
    /// - Parameter producer: they are to count once its transaction is committed.
    package func commit(
        _ request: OffsetCommitRequest, version: Int16, in producer: CoordinatorRecord.Producer? = nil
    ) -> OffsetCommitResponse {
        let check = commitCheck(for: request, version: version, isTransactional: producer != nil)
        var answer = OffsetCommitResponse()
        // The last valid entry of a partition counts, as in Kafka. Going backwards writes no record for the others.
        var stored = Set<TopicIDPartition>(minimumCapacity: request.topics.first?.partitions.count ?? 0)
        answer.topics = request.topics.reversed().map { wanted in
            var topic = OffsetCommitResponse.OffsetCommitResponseTopic(
                name: wanted.name, topicId: wanted.topicId)
            let known = version >= 10 ? image.topic(wanted.topicId) : image.topic(named: wanted.name)
            let awaitsPositions: Bool = known.map { image.awaitsPositions($0.name) } ?? false
            topic.partitions = wanted.partitions.reversed().map { part in
                var one = OffsetCommitResponse.OffsetCommitResponsePartition(
                    partitionIndex: part.partitionIndex)
                guard let known, part.partitionIndex >= 0, part.partitionIndex < known.partitionCount else {
                    one.errorCode = (known == nil && version >= 10 ? ErrorCode.unknownTopicId : .unknownTopicOrPartition).rawValue
                    return one
                }
                let key = TopicIDPartition(topic: known.id, partition: part.partitionIndex)
                if let refusal = awaitsPositions ? errorDuringRestore(request, producer) : check(known.name, known.id, part.partitionIndex) {
                    one.errorCode = refusal.rawValue
                } else if part.committedMetadata?.utf16.count ?? 0 > desk.settings.offsetMetadataBytesMax {
                    one.errorCode = ErrorCode.offsetMetadataTooLarge.rawValue
                } else if !hasRoom(for: part, in: request.groupId, known.name, producer), !stored.contains(key) {
                    one.errorCode = ErrorCode.coordinatorNotAvailable.rawValue
                    hasRefusedOffsets = true
                } else if stored.insert(key).inserted {
                    store(part, in: request, known.name, known.id, producer)
                }
                return one
            }
            topic.partitions.reverse()
            return topic
        }
        if !stored.isEmpty { beginToStore(in: request.groupId.exact) }
        answer.topics.reverse()
        return answer
    }

    /// No member has read the topic yet, so its offsets belong to the deleted one. See `ClusterImage.awaitsPositions`.
    private func errorDuringRestore(_ request: OffsetCommitRequest, _ producer: CoordinatorRecord.Producer?) -> ErrorCode? {
        guard producer == nil, request.generationIdOrMemberEpoch < 0, request.memberId.isEmpty else { return .unknownTopicOrPartition }
        return table[request.groupId]?.storesOffsets == false ? .groupIdNotFound : nil
    }

    private func commitCheck(for request: OffsetCommitRequest, version: Int16, isTransactional: Bool) -> CommitCheck {
        let group = table[request.groupId]
        let hasEpoch = request.generationIdOrMemberEpoch >= 0
        guard let group else { return { _, _, _ in !hasEpoch ? nil : version >= 9 ? .groupIdNotFound : .illegalGeneration } }
        // A transactional producer need not name a member.
        if isTransactional, !hasEpoch, request.memberId.isEmpty, request.groupInstanceId == nil, group.storesOffsets { return { _, _, _ in nil } }
        let check = group.commitCheck(for: request, version: isTransactional ? 9 : version)
        guard isTransactional else { return check }
        // Producers treat this error as fatal, and the member's generation has been checked.
        return { check($0, $1, $2).flatMap { $0 == .rebalanceInProgress ? nil : $0 } }
    }

    private func hasRoom(
        for part: OffsetCommitRequest.OffsetCommitRequestPartition, in group: String, _ topic: String, _ producer: CoordinatorRecord.Producer?
    ) -> Bool {
        let place = OffsetPlace(group: group, topic: topic, partition: part.partitionIndex)
        return offsets.hasRoom(for: part.committedMetadata?.utf8.count ?? 0, at: place, by: producer, in: desk.settings.offsetsBytesMax)
    }

    private func store(
        _ part: OffsetCommitRequest.OffsetCommitRequestPartition, in request: OffsetCommitRequest, _ topic: String, _ id: TopicID,
        _ producer: CoordinatorRecord.Producer?
    ) {
        let now = desk.now.timestamp
        let committed = CommittedOffset(
            offset: part.committedOffset, leaderEpoch: part.committedLeaderEpoch, metadata: part.committedMetadata ?? "", committedAt: now,
            expiresAt: request.retentionTimeMs < 0 ? nil : Timestamp(milliseconds: now.milliseconds + min(request.retentionTimeMs, .max / 2)), topicID: id)
        offsets.store(committed, at: OffsetPlace(group: request.groupId, topic: topic, partition: part.partitionIndex), by: producer)
        var record = committed.record(request.groupId, topic, part.partitionIndex)
        record.producer = producer
        desk.records.append(record)
    }

    func store(_ offset: CommittedOffset, at place: OffsetPlace, by producer: CoordinatorRecord.Producer?) {
        beginToStore(in: place.group)
        offsets.store(offset, at: place, by: producer)
    }

    // MARK: - In transactions

    package func commit(_ request: TxnOffsetCommitRequest, version: Int16) -> TxnOffsetCommitResponse {
        var plain = OffsetCommitRequest(
            groupId: request.groupId, generationIdOrMemberEpoch: request.generationIdOrMemberEpoch,
            memberId: request.memberId, groupInstanceId: request.groupInstanceId)
        plain.topics = request.topics.map { asked in
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic(name: asked.name, topicId: asked.topicId)
            topic.partitions = asked.partitions.map { part in
                .init(
                    partitionIndex: part.partitionIndex, committedOffset: part.committedOffset,
                    committedLeaderEpoch: part.committedLeaderEpoch,
                    committedMetadata: part.committedMetadata)
            }
            return topic
        }
        // Both requests got topic ids with these versions; to older ones the errors mean the same.
        let found = commit(plain, version: version >= 6 ? 10 : 8, in: .init(id: request.producerId, epoch: request.producerEpoch))
        var answer = TxnOffsetCommitResponse()
        answer.topics = found.topics.map { told in
            var topic = TxnOffsetCommitResponse.TxnOffsetCommitResponseTopic(
                name: told.name, topicId: told.topicId)
            topic.partitions = told.partitions.map { part in
                var one = TxnOffsetCommitResponse.TxnOffsetCommitResponsePartition(
                    partitionIndex: part.partitionIndex, errorCode: part.errorCode)
                // The only one of these that producers know: they abort, and go on.
                if [ErrorCode.staleMemberEpoch, .groupIdNotFound].contains(where: { $0.rawValue == part.errorCode }) { one.errorCode = ErrorCode.illegalGeneration.rawValue }
                return one
            }
            return topic
        }
        return answer
    }

    package func replayEnd(of producerID: Int64, isCommit: Bool) {
        for group in offsets.end(of: producerID, isCommit: isCommit) { beginToStore(in: group) }
    }

    // MARK: - Reading

    /// What a group has committed, of the topic that there is now.
    package func committed(_ group: String, _ topic: String, _ partition: Int32) -> CommittedOffset? {
        guard let found = offsets[OffsetPlace(group: group, topic: topic, partition: partition)] else { return nil }
        return isCurrent(found, topic) ? found : nil
    }

    func isCurrent(_ offset: CommittedOffset, _ topic: String) -> Bool {
        image.topicIDs[topic].map(offset.isOf) ?? false
    }

    /// - Parameter requireStable: none that a transaction may be about to replace.
    package func fetchOffsets(
        _ request: OffsetFetchRequest.OffsetFetchRequestGroup, version: Int16, requireStable: Bool = false
    ) -> OffsetFetchResponse.OffsetFetchResponseGroup {
        var answer = OffsetFetchResponse.OffsetFetchResponseGroup(groupId: request.groupId)
        if request.memberId != nil || request.memberEpoch >= 0, let group = table[request.groupId],
            let refusal = group.errorForOffsetFetch(by: request.memberId ?? "", epoch: request.memberEpoch, version: version)
        {
            answer.errorCode = refusal.rawValue
            return answer
        }
        let namesRestoringTopic: Bool = (request.topics ?? []).contains {
            image.awaitsPositions(version >= 10 ? image.topic($0.topicId)?.name ?? "" : $0.name)
        }
        // Only clients that ask for stable offsets retry UNSTABLE_OFFSET_COMMIT (KIP-447).
        if namesRestoringTopic, !requireStable {
            answer.errorCode = ErrorCode.coordinatorLoadInProgress.rawValue
            return answer
        }
        let pendingPartitions = requireStable ? offsets.pending.partitions(of: request.groupId) : [:]
        let wanted = request.topics ?? allTopics(of: request.groupId)
        answer.topics = wanted.map { wanted in
            var topic = OffsetFetchResponse.OffsetFetchResponseTopics(
                name: wanted.name, topicId: wanted.topicId)
            let name = version >= 10 ? image.topic(wanted.topicId)?.name : wanted.name
            // A request may name any number of partitions.
            let known = name.flatMap { offsets[request.groupId][$0] }
            let current = name.flatMap { image.topic(named: $0)?.id }
            let open = name.flatMap { pendingPartitions[$0] } ?? []
            let awaitsPositions: Bool = namesRestoringTopic && name.map(image.awaitsPositions) == true
            topic.partitions = wanted.partitionIndexes.map { partition in
                var one = OffsetFetchResponse.OffsetFetchResponsePartitions(
                    partitionIndex: partition, committedOffset: -1)
                if name == nil {
                    one.errorCode = ErrorCode.unknownTopicId.rawValue
                    return one
                }
                if awaitsPositions || open.contains(partition) {
                    one.errorCode = ErrorCode.unstableOffsetCommit.rawValue
                    return one
                }
                guard let found = known?[partition], let current, found.isOf(current) else { return one }
                (one.committedOffset, one.committedLeaderEpoch, one.metadata) = (found.offset, found.leaderEpoch, found.metadata)
                return one
            }
            return topic
        }
        if version >= 10 {
            // Kafka lists unknown topic ids last.
            answer.topics = answer.topics.filter { image.topic($0.topicId) != nil } + answer.topics.filter { image.topic($0.topicId) == nil }
        }
        return answer
    }

    private func allTopics(of group: String) -> [OffsetFetchRequest.OffsetFetchRequestTopics] {
        offsets[group].sorted { $0.key < $1.key }.compactMap { key, partitions in
            let name = key.text
            guard let id = image.topicIDs[name] else { return nil }
            // ContiguousArray has the standard library's sort, which is specialized for integers.
            var current = ContiguousArray(partitions.lazy.filter { $0.value.isOf(id) }.map(\.key))
            current.sort()
            return current.isEmpty ? nil : .init(name: name, topicId: id, partitionIndexes: Array(current))
        }
    }

    // MARK: - Deleting

    @_optimize(none)
    package func deleteOffsets(_ request: OffsetDeleteRequest) -> OffsetDeleteResponse {
        var answer = OffsetDeleteResponse()
        guard let group = table[request.groupId], group.storesOffsets else {
            answer.errorCode = ErrorCode.groupIdNotFound.rawValue
            return answer
        }
        guard group.retentionStart != nil else {
            answer.errorCode = ErrorCode.nonEmptyGroup.rawValue
            return answer
        }
        answer.topics = request.topics.map { wanted in
            var topic = OffsetDeleteResponse.OffsetDeleteResponseTopic(name: wanted.name)
            let count = image.topic(named: wanted.name)?.partitionCount ?? 0
            let isRead = group.reads(wanted.name)
            topic.partitions = wanted.partitions.map { part in
                var one = OffsetDeleteResponse.OffsetDeleteResponsePartition(
                    partitionIndex: part.partitionIndex)
                if part.partitionIndex < 0 || part.partitionIndex >= count {
                    one.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                } else if isRead {
                    one.errorCode = ErrorCode.groupSubscribedToTopic.rawValue
                } else {
                    remove(request.groupId, wanted.name, part.partitionIndex)
                }
                return one
            }
            return topic
        }
        return answer
    }

    func remove(_ group: String, _ topic: String, _ partition: Int32) {
        let place = OffsetPlace(group: group, topic: topic, partition: partition)
        guard offsets[place] != nil || offsets.pending.contains(place) else { return }
        offsets.forget(place)
        desk.records.append(CommittedOffset.tombstone(group, topic, partition))
    }

    @_optimize(none)
    package func delete(_ id: String) -> ErrorCode {
        guard let group = table[id], group.storesOffsets else { return .groupIdNotFound }
        guard group.isEmpty else { return .nonEmptyGroup }
        for (topic, partitions) in offsets[id].sorted(by: { $0.key < $1.key }) {
            for partition in partitions.keys.sorted() { remove(id, topic.text, partition) }
        }
        for place in offsets.pending.places(of: id).sorted() { remove(id, place.topic.text, place.partition) }
        end(id)
        return .none
    }

    func end(_ id: String) {
        table.remove(id)
        desk.forgetHistory(of: id)
    }
}
