import Admin
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Vocabulary

/// Reads what a Needletail source reports to its mirrors. Kafka reports nothing.
struct SourceReports {
    private let source: MirrorCluster

    init(_ source: MirrorCluster) { self.source = source }

    /// Changes with a restore or a recovery of the source. Nil if it has none of these topics.
    func history(of topics: [String]) throws -> String? {
        for names in topics.chunks(of: MirrorCluster.itemsPerRequest) {
            let request = AdminRequests.describeTopicConfigs(names, keys: [MirrorConfig.history])
            guard
                let found = try source.call(request, versions: 1...4).results.first(where: {
                    $0.errorCode == 0
                })
            else { continue }
            return String((found.configs.first?.value ?? "").prefix { $0 != "/" })
        }
        return nil
    }

    /// See `LogRemovals`. A partition's leader knows them first. Omits the partitions without a leader.
    func offsets(_ name: String, of places: [TopicPartition]) throws -> [TopicPartition: Int64?] {
        try source.retrying {
            let view: ClusterView = try source.metadata()
            var found: [TopicPartition: Int64?] = [:]
            for (leader, led) in try source.byLeader(
                places.filter { view[$0]?.leader ?? .none != .none }, view)
            {
                var byTopic: [String: [String: String]] = [:]
                for names in Set(led.map(\.topic)).sorted().chunks(of: MirrorCluster.itemsPerRequest) {
                    let request = AdminRequests.describeTopicConfigs(
                        names, keys: [MirrorConfig.confirmedStart])
                    let response = try source.connection.call(
                        request, to: .broker(leader), versionMin: 1, versionMax: 4)
                    for result in response.results where result.errorCode == 0 {
                        byTopic[result.resourceName] = result.configs.reduce(into: [:]) {
                            $0[$1.name] = $1.value
                        }
                    }
                }
                for place in led {
                    found[place] = byTopic[place.topic].map {
                        $0["\(name).\(place.partition)"].flatMap { Int64($0) }
                    }
                }
            }
            return found
        }
    }
}
