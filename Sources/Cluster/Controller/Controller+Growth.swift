import Configuration
import HashTreeCollections
package import Metadata
import Vocabulary

extension Controller {
    private static let growthRecordsMax = 1000

    /// Records that bring topics to their `replicaTarget`, and add the missing pinned configs of internal topics.
    ///
    /// A topic is created with the brokers that are registered at that time, which may be too few.
    /// The records are independent of each other, and the next call continues where this one stopped.
    package func growTopics() -> [MetadataRecord] {
        var records: [MetadataRecord] = InternalTopic.all.flatMap(missingConfigs)
        let candidates: [BrokerRegistration] = placeableBrokers.filter(\.acceptsReplicas)
        // A restore adds a topic's partitions in several steps.
        guard image.brokers.count > 1, image.remote.schedule.restoring == nil else { return records }
        let internalIDs: [TopicID] = (InternalTopic.all + [.schemas]).compactMap { image.topicIDs[$0.name] }
        let configs: EffectiveConfigs = self.configs
        var added: [BrokerID: Int] = [:]
        for id in internalIDs + image.replicaTargets.keys.filter({ !internalIDs.contains($0) }).sorted() {
            guard let topic = image.topics[id], let target = configs.replicaTarget(of: topic) else {
                continue
            }
            let partitions: TopicPartitions = image.partitions.states(of: id)
            if partitions.allSatisfy({ $0.replicas.count - $0.adding.count >= target }) {
                if image.replicaTargets[id] != nil { records.append(.replicaTargetSet(id, 0)) }
            } else {
                addReplicas(to: topic, upTo: target, among: candidates, &added, &records)
            }
            if records.count >= Self.growthRecordsMax { break }
        }
        return records
    }

    /// Topics created by earlier releases may lack these.
    private func missingConfigs(of topic: InternalTopic) -> [MetadataRecord] {
        guard image.topicIDs[topic.name] != nil else { return [] }
        let own = image.config(.topic(topic.name))
        return topic.pinnedConfigs.filter { own[$0.name] == nil }.map {
            .configSet(.topic(topic.name), name: $0.name, value: $0.value)
        }
    }

    /// - Parameter added: how many replicas each broker has gained from earlier topics.
    private func addReplicas(
        to topic: TopicState, upTo factor: Int, among candidates: [BrokerRegistration],
        _ added: inout [BrokerID: Int], _ records: inout [MetadataRecord]
    ) {
        let partitions = image.partitions.states(of: topic.id)
        let small = partitions.enumerated().filter { _, state in
            state.replicas.count < min(factor, image.brokers.count) && !state.isMoving
                && state.leader != .none
        }
        if small.isEmpty { return }
        var load = Dictionary(partitions.flatMap(\.replicas).map { ($0, 1) }, uniquingKeysWith: +)
        for (index, state) in small where records.count < Self.growthRecordsMax {
            var target = state.replicas
            while target.count < factor,
                let broker = nextReplica(after: target, among: candidates, load, added)
            {
                target.append(broker)
                load[broker, default: 0] += 1
                added[broker, default: 0] += 1
            }
            guard target != state.replicas,
                let change = PartitionChange(from: state, to: grown(state, to: target))
            else { continue }
            records.append(
                .partitionChanged(TopicIDPartition(topic: topic.id, partition: Int32(index)), change))
        }
    }

    /// Prefers an unused rack, then the broker with the fewest replicas of the topic, then with the fewest new ones.
    private func nextReplica(
        after replicas: [BrokerID], among brokers: [BrokerRegistration], _ load: [BrokerID: Int],
        _ added: [BrokerID: Int]
    ) -> BrokerID? {
        let racks = Set(replicas.compactMap { image.brokers[$0]?.rack?.exact })
        func rank(_ broker: BrokerRegistration) -> (Int, Int, Int, BrokerID) {
            let isRackUsed: Bool = broker.rack.map { racks.contains($0.exact) } == true
            return (isRackUsed ? 1 : 0, load[broker.id] ?? 0, added[broker.id] ?? 0, broker.id)
        }
        return brokers.filter { !replicas.contains($0.id) }.min { rank($0) < rank($1) }?.id
    }

    private func grown(_ state: PartitionState, to target: [BrokerID]) -> PartitionState {
        var next = state
        next.move(to: target) { image.brokers[$0]?.defaultDirectory ?? ReplicaDirectory.unassigned }
        // The replica count caps min.insync.replicas. Keep the old cap, or commits would fail until the copy is done.
        if image.metadataVersion >= .verifiedStorage {
            next.inSyncLimit = min(state.inSyncLimit ?? .max, Int32(state.replicas.count))
        }
        return next
    }
}

extension Draft {
    /// The topic is to gain replicas as brokers join.
    mutating func grow(_ topic: TopicID, to target: Int) {
        if image.metadataVersion >= .safeDefaults { add(.replicaTargetSet(topic, Int16(clamping: target))) }
    }

    /// Somebody has chosen the topic's number of replicas.
    mutating func stopGrowing(_ topic: TopicID) {
        if image.replicaTargets[topic] != nil { add(.replicaTargetSet(topic, 0)) }
    }
}

extension BrokerRegistration {
    /// The broker is active and has a working log directory that is neither full nor slow.
    fileprivate var acceptsReplicas: Bool {
        isActive && (directories.isEmpty || directories.contains { has($0) && !isStrained($0) })
    }
}
