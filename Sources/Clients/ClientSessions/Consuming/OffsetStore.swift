import Admin
import Client
import Messages
import Vocabulary

/// Commits and looks up a consumer's positions. Topic ids keep them from applying to a re-created topic.
struct OffsetStore {
    let group: ConsumerSettings.Group
    let partitions: AssignedPartitions
    let channel: CoordinatorChannel
    let reports: SessionReports

    /// - Parameter finish: gets a refusal that a retry does not cure.
    func commit(
        _ checkpoints: Checkpoints, as member: (id: String, epoch: Int32)?,
        fail: @escaping (ClientError, Instant) -> Void,
        then finish: @escaping (SessionError?) -> Void
    ) {
        let (owned, ids) = (partitions.valid(checkpoints), partitions.topicIDs)
        let (valid, conflict) = (
            partitions.newest(owned), owned.count < checkpoints.count ? SessionError.moved : nil
        )
        if valid.isEmpty { return finish(conflict) }
        partitions.willCommit(valid)
        let call = OffsetCommitRequest.call(for: group.name, member: member, valid, topicIDs: ids) {
            ($0.committedOffset, $0.committedLeaderEpoch) = ($1.position.offset, $1.position.leaderEpoch)
        }
        channel.send(call, to: group.key, fail: fail) { [partitions] response, now in
            let results = response.results(topicIDs: ids, isMember: member != nil)
            let stored = Set(results.filter { $0.error == .none }.map(\.place))
            partitions.didCommit(valid.filter { stored.contains($0.key) })
            // Retries for a deleted topic would hold up the commits of the others.
            let final: [ErrorCode] = [.none, .unknownTopicOrPartition, .unknownTopicId]
            guard let (place, code) = results.first(where: { !final.contains($0.error) }) else {
                let isComplete = valid.allSatisfy { stored.contains($0) || partitions.isRenewal($1, of: $0) }
                return finish(conflict ?? (isComplete ? nil : .unknownTopic))
            }
            if code.isRetriable {
                fail(.broker(code, nil), now)
            } else {
                finish(.partition(place, .broker(code, nil)))
            }
        }
    }

    /// Skips the partitions whose offsets an open transaction may change (KIP-447).
    func lookUp(_ lookups: [TopicPartition: Int], then finish: @escaping (ClientError?, Instant) -> Void) {
        let ids = partitions.topicIDs
        let call = OffsetFetchRequest.call(
            for: [group.name], in: Array(lookups.keys), isStable: true, topicIDs: ids)
        channel.send(call, to: group.key, fail: finish) { [partitions, reports] response, now in
            var code = response.groups.first?.errorCode ?? -1
            for topic in code == 0 ? response.groups[0].topics : [] {
                let name = topic.name.isEmpty ? ids.first { $1 == topic.topicId }?.key ?? "" : topic.name
                let hasOffsets = topic.partitions.contains { $0.errorCode == 0 && $0.committedOffset >= 0 }
                for part in topic.partitions {
                    guard part.errorCode == 0 else {
                        code = part.errorCode
                        continue
                    }
                    let place = TopicPartition(topic: name, partition: part.partitionIndex)
                    let stored = ReadPosition(
                        offset: part.committedOffset, leaderEpoch: part.committedLeaderEpoch)
                    partitions.didLookUp(
                        place, lookup: lookups[place], stored: stored.offset < 0 ? nil : stored)
                    if hasOffsets, partitions.startsAtEnd(place) { reports.warn(.startsAtEnd(place)) }
                }
            }
            finish(code == 0 ? nil : .broker(.of(code), nil), now)
        }
    }
}
