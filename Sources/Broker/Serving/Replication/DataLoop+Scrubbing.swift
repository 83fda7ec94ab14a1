import Client
import CommitLog
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Vocabulary

/// Damaged batches, and who has them whole.
extension DataLoop {
    private func goOn(_ scrub: LogScrub) { emit(.work(WorkRequest(scrub, for: nil, loop: id))) }

    func scrubbed(_ scrub: LogScrub) {
        if scrub.phase == .damaged { findReplacement(scrub) } else { emit(.post(.control(.worked(scrub)))) }
    }

    @_optimize(none)
    private func findReplacement(_ scrub: LogScrub) {
        guard let partition = scrub.partition, let damage = scrub.damage else { invariantFailed("repair started without a corrupt batch") }
        let fields = [("topic", partition.id.topic), ("partition", String(partition.id.partition)), ("offset", String(damage.offset.value))]
        if scrub.asked.isEmpty { log(.warning, "Found a corrupt batch; fetching it from another replica.", fields) }
        let replicas = topology.image.partitions[partition.key]?.isr ?? []
        let next = replicas.first { $0 != broker.config.nodeID && !scrub.asked.contains($0) && topology.image.brokers[$0]?.isFenced == false }
        guard let next else {
            log(.error, "Cannot repair a corrupt batch: no other in-sync replica supplied a valid copy.", fields)
            scrub.giveUp()
            return goOn(scrub)
        }
        scrub.asked.insert(next)
        var wanted = FetchRequest.FetchPartition()
        wanted.partition = partition.id.partition
        wanted.fetchOffset = scrub.wantedOffset.value
        wanted.partitionMaxBytes = 1  // One batch, whole.
        var topic = FetchRequest.FetchTopic()
        (topic.topic, topic.topicId, topic.partitions) = (partition.id.topic, partition.topicID, [wanted])
        var request = FetchRequest()
        request.maxBytes = 1
        request.topics = [topic]
        let deadline = now.instant.adding(milliseconds: Self.answerMs)
        peers.ask(.replacement(scrub), MessageCall(request), on: PeerLane(broker: next, client: .max), by: deadline, now: now.instant)
    }

    /// - Parameter response: nil: there is no answer.
    func replaced(_ scrub: LogScrub, _ response: FetchResponse?) {
        scrub.offer(response?.responses.first?.partitions.first?.records ?? [])
        goOn(scrub)
    }
}
