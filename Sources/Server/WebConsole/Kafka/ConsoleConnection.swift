import Admin
import BrokerRuntime
import Client
import Glibc
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Platform
import Server
import Vocabulary
import Wire

/// Runs the admin operations as an HTTP client's principal. This broker forwards their requests.
final class ConsoleConnection: AdminConnection {
    var coordinators: [AdminRoute: BrokerID]? = nil
    let retryMs: Int64 = 2000
    let lostRequestCount: Int = 0
    private let kafka: KafkaSession
    private let host: ConsoleHost

    init(_ kafka: KafkaSession, _ host: ConsoleHost) { (self.kafka, self.host) = (kafka, host) }

    private var image: ClusterImage { host.broker.topology.current().image }
    var currentTime: Instant { SystemClock.instant() }
    var runningBrokers: [BrokerID] { image.brokersByID.filter { !$0.isFenced }.map(\.id) }

    func leader(of place: TopicPartition) -> BrokerID {
        let image = image
        return image.topicIDs[place.topic.exact].flatMap { image.partition($0, place.partition)?.leader }
            ?? .none
    }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        let pending = calls.map { call, target in
            let broker: BrokerID? = if case .broker(let id) = target { id } else { nil }
            return kafka.send(
                call.request, to: broker, timeoutMs: withinMs ?? KafkaSession.timeoutMs,
                versionMax: call.versions.upperBound)
        }
        return try pending.map {
            try withinMs == nil
                ? .success($0.response()) : $0.responseInTime().map { .success($0) } ?? .failure(.timedOut)
        }
    }

    func prepareRetry() { usleep(50_000) }
}
