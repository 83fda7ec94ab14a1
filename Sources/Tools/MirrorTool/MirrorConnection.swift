import Admin
import Client
import MirrorCopy
import Vocabulary
import Wire

/// Runs the admin operations on one side of a mirror, while the link keeps copying.
final class MirrorConnection: MetadataConnection {
    var coordinators: [AdminRoute: BrokerID]? = [:]
    /// The mirror must notice a topic that another client has created, so no repeated change counts as its own.
    let lostRequestCount: Int = 0
    let retryMs: Int64
    /// As of the last `refresh`, without the topics that earlier responses had.
    private(set) var view: ClusterView = ClusterView()
    private let link: MirrorLink
    private let side: MirrorCopier.Side

    init(_ link: MirrorLink, _ side: MirrorCopier.Side, retryMs: Int64) {
        (self.link, self.side, self.retryMs) = (link, side, retryMs)
    }

    var currentTime: Instant { link.now }
    var runningBrokers: [BrokerID] {
        (view.brokers.isEmpty ? link.view(of: side) : view).brokers.keys.sorted()
    }

    @discardableResult
    func refresh(topics: [String]?) throws -> ClusterView {
        let response = try call(
            AdminRequests.metadata(of: topics), versionMin: topics?.isEmpty == false ? 4 : 2, versionMax: 12)
        view = ClusterView()
        view.apply(response)
        return view
    }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        try link.send(calls, at: side)
    }

    func prepareRetry() throws {
        link.refreshBrokers(at: side)
        try link.wait(milliseconds: 200)
    }
}
