import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// What the workloads on topics of one partition have in common.
extension Cluster {
    /// The topic's first partition, by default in the newest metadata of any running broker.
    func state(of topic: String, in image: ClusterImage? = nil) -> PartitionState? {
        guard let image = image ?? newestImage, let id = image.topicIDs[topic] else { return nil }
        return image.partition(id, 0)
    }

    /// The leader as a client knows it: sometimes from a random broker, whose metadata may be stale.
    func presumedLeader(of topic: String) -> HostID? {
        let source = world.workload.once(in: 8) ? nodes.randomElement(using: &world.workload) : nil
        guard let leader = state(of: topic, in: source?.topology?.image)?.leader, leader != .none else {
            return nil
        }
        return .broker(Int(leader.value))
    }

    func addKafkaClient(drivenBy driver: any ClientDriver) -> KafkaClient {
        let client = addKafkaClient(port: SimulatedBroker.kafkaPort)
        client.driver = driver
        return client
    }

    /// Runs until `obstacle` returns nil, and fails the run if that takes too long.
    func require(_ rule: String, withinMs: Int64 = 45_000, everyMs: Int64 = 100, _ obstacle: () -> String?) {
        let deadline = world.now.adding(milliseconds: withinMs)
        while world.failure == nil, let details = obstacle() {
            if world.now >= deadline { world.fail(rule, "not within \(withinMs) ms: \(details)") }
            run(forMs: everyMs)
        }
    }
}
