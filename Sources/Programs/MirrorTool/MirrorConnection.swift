import Admin
import Client
import ClientRuntime
import CommandSupport
import MirrorCopy
import Vocabulary
import Wire

/// Runs the admin operations on one side of a mirror, while the link keeps copying.
final class MirrorConnection: AdminConnection {
    var coordinators: [AdminRoute: BrokerID]? = [:]
    /// The mirror must notice a topic that another client has created, so no repeated change counts as its own.
    let lostRequestCount: Int = 0
    private let link: MirrorLink
    private let side: MirrorCopier.Side

    init(_ link: MirrorLink, _ side: MirrorCopier.Side) { (self.link, self.side) = (link, side) }

    var retryMs: Int64 { link.timeoutMs }
    var currentTime: Instant { now() }
    var runningBrokers: [BrokerID] { link.view(of: side).brokers.keys.sorted() }

    func leader(of place: TopicPartition) -> BrokerID { link.view(of: side)[place]?.leader ?? .none }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        try link.send(calls.map { ($0.0, $0.1) }, at: side).map { result in
            Result { () throws(ClientError) in try result.get().read(as: Request.Response.self) }
        }
    }

    func prepareRetry() throws {
        link.refreshBrokers(at: side)
        try link.wait(milliseconds: 200)
    }
}
