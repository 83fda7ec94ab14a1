import Vocabulary
import Wire

/// Sends a scenario's requests, and runs the cluster while it waits for each response.
struct BlockingClient {
    private final class IdleDriver: ClientDriver {
        let pauseMs: Int = 10_000

        func act(as client: KafkaClient) {}
    }

    private unowned let cluster: Cluster
    private let client: KafkaClient

    init(cluster: Cluster) {
        (self.cluster, client) = (cluster, cluster.addKafkaClient(drivenBy: IdleDriver()))
    }

    /// - Parameter body: sends at most one request.
    func perform(_ body: (KafkaClient) -> Void) {
        guard cluster.world.failure == nil else { return }
        body(client)
        client.wakeNow()
        cluster.run(until: .distantFuture) { client.isAnswered }
    }

    /// - Parameter server: a random broker by default.
    /// - Returns: nil if there is no connection yet, or no response in time.
    func call<Request: RequestMessage>(
        _ request: Request, version: Int16, at server: HostID? = nil, patienceMs: Int64 = 6000
    ) -> Request.Response? {
        var response: Request.Response?
        perform { client in
            let server = server ?? client.servers.randomElement(using: &cluster.world.workload)!
            if client.isConnected(to: server) {
                client.ask(request, version: version, at: server, patienceMs: patienceMs) { response = $0 }
            }
        }
        return response
    }
}
