import Messages
import Metadata
import Vocabulary

/// Deletes the tiered topics' records, and checks that their objects go.
struct BucketCleanup {
    private let cluster: Cluster
    private let client: BlockingClient
    private let topics: [TopicState]

    init(cluster: Cluster) {
        (self.cluster, client) = (cluster, BlockingClient(cluster: cluster))
        topics = TieringOptions.Topic.allCases.compactMap { cluster.newestImage?.topic(named: $0.name) }
    }

    func run() {
        cluster.run(forMs: 10_000) { cluster.store?.hasLateRequests != true }
        if let topic = topics.first(where: { $0.name == TieringOptions.Topic.kept.name }) {
            var isDeleted = false
            cluster.require("records can be deleted") {
                client.perform {
                    TopicAdmin(cluster: cluster, replicas: 1...1).deleteRecords(
                        of: topic.name, before: -1, $0
                    ) { _ in isDeleted = true }
                }
                return isDeleted ? nil : cluster.standing
            }
            // The abort marker of a transaction that has timed out may follow the deletion.
            requireNoObjects(in: ["\(topic.id)/0"], existingOnly: true)
        }
        deleteTopics()
        requireNoObjects(
            in: topics.flatMap { topic in (0..<topic.partitionCount).map { "\(topic.id)/\($0)" } },
            existingOnly: false)
    }

    func deleteTopics() {
        var request = DeleteTopicsRequest()
        (request.topicNames, request.timeoutMs) = (topics.map(\.name), 1000)
        cluster.require("tiered topics can be deleted") {
            _ = client.call(request, version: 5)
            return topics.first { cluster.state(of: $0.name) != nil }?.name
        }
    }

    private func requireNoObjects(in directories: [String], existingOnly: Bool) {
        func list() -> [String] {
            cluster.store?.bucket.keys {
                directories.contains(SimulatedBucket.directory(of: $0))
            } ?? []
        }
        let existing = Set(list())
        cluster.require("deletions leave no objects", everyMs: 500) {
            list().first { !existingOnly || existing.contains($0) }.map {
                "\($0); \(cluster.restoreSchedule)"
            }
        }
    }
}
