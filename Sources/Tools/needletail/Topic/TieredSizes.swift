import Admin
import Client
import CommandSupport
import JSONValues
import Messages
import Vocabulary

/// The local and remote sizes of tiered partitions, as their leaders report them.
struct TieredSizes {
    static let columns: [String] = ["local", "remote", "upload lag"]
    private static let timeoutMs: Int64 = 1500

    private var replicas: [TopicPartition: DescribeLogDirsResponse.DescribeLogDirsPartition] = [:]
    private var topics: Set<String> = []

    /// Omits a partition whose leader is Kafka, denies the request, or does not respond soon.
    init(of places: [TopicPartition], _ session: AdminSession) throws {
        if places.isEmpty { return }
        let request = AdminRequests.describeLogDirs(of: places)
        let view: ClusterView = session.view
        let leaders: [BrokerID] = Set(places.compactMap { view[$0]?.leader }).sorted().filter {
            $0 != BrokerID.none
        }
        let results = try session.callEach(request, to: leaders.map { .broker($0) }, withinMs: Self.timeoutMs)
        for case (let leader, .success(let response)) in zip(leaders, results) {
            for (place, replica) in response.replicas where replica.remoteBytes >= 0 {
                if view[place]?.leader == leader { replicas[place] = replica }
                topics.insert(place.topic)
            }
        }
    }

    func includes(_ topic: String) -> Bool { topics.contains(topic) }

    func cells(of place: TopicPartition) -> [String] {
        sizes(of: place).map { $0.bytes.map(sizeText) ?? "-" }
    }

    func fields(of place: TopicPartition) -> [(String, JSON)] {
        sizes(of: place).map { ($0.name, $0.bytes.map(JSON.int) ?? JSON.null) }
    }

    private func sizes(of place: TopicPartition) -> [(name: String, bytes: Int64?)] {
        guard includes(place.topic) else { return [] }
        let replica = replicas[place]
        return [
            ("localBytes", replica?.partitionSize), ("remoteBytes", replica?.remoteBytes),
            ("uploadLagBytes", replica?.uploadLagBytes),
        ]
    }
}
