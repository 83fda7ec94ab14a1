import HashTreeCollections
import Metadata
import Vocabulary

/// The log reports that the controller holds for leaderless partitions.
///
/// They are not replicated: brokers repeat them until the partition has a leader, so the next controller gets them too.
struct ElectionEvidence: Sendable {
    struct Entry: Sendable {
        let broker: BrokerID
        let log: LogReport
        /// The replica has been reporting for `leader.election.wait.ms`.
        let hasWaited: Bool
        fileprivate let brokerEpoch: Int64
        fileprivate let since: Instant?
    }

    private var topics: [TopicID: [Int32: [BrokerID: Entry]]] = [:]

    mutating func add(_ log: LogReport, from broker: BrokerRegistration, at now: Instant, waitMs: Int64) {
        let key = log.partition
        var since = now
        if let old = topics[key.topic]?[key.partition]?[broker.id], old.brokerEpoch == broker.epoch,
            old.log.leaderEpoch == log.leaderEpoch
        {
            since = old.since ?? now
        }
        topics[key.topic, default: [:]][key.partition, default: [:]][broker.id] = Entry(
            broker: broker.id, log: log, hasWaited: now >= since.adding(milliseconds: waitMs),
            brokerEpoch: broker.epoch, since: since)
    }

    /// Drops the reports that the record makes useless.
    mutating func prune(after record: MetadataRecord) {
        if topics.isEmpty { return }
        switch record {
        case .topicDeleted(let id): topics[id] = nil
        case .partitionChanged(let key, let change) where change.leaderEpoch != nil:
            topics[key.topic]?[key.partition] = nil
            if topics[key.topic]?.isEmpty == true { topics[key.topic] = nil }
        // The last candidate has restarted, and needs time to report. It may still have the most complete log.
        case .partitionChanged(let key, let change) where change.eligibleLeaders == []:
            let restarted = topics[key.topic]?[key.partition]?.mapValues {
                Entry(
                    broker: $0.broker, log: $0.log, hasWaited: false, brokerEpoch: $0.brokerEpoch, since: nil)
            }
            topics[key.topic]?[key.partition] = restarted
        default: break
        }
    }

    /// The current reports of active brokers, in the order of the replicas.
    func entries(of key: TopicIDPartition, _ state: PartitionState, in image: ClusterImage) -> [Entry] {
        state.replicas.compactMap { id in
            guard let entry = topics[key.topic]?[key.partition]?[id],
                entry.log.leaderEpoch == state.leaderEpoch,
                let broker = image.brokers[id], broker.isActive, broker.epoch == entry.brokerEpoch
            else { return nil }
            return entry
        }
    }
}
