import JSONValues
import Messages

/// Concurrent users of the schema registry, and the final comparison with every broker.
final class SchemaWorkload {
    /// Brokers then load what compaction has left, and lagging ones miss tombstones.
    static let brokerProperties: [String: String] = [
        "log.roll.ms": "1000", "log.cleaner.min.cleanable.ratio": "0.01", "log.cleaner.backoff.ms": "300",
        "log.cleaner.delete.retention.ms": "500",
    ]

    private unowned let cluster: Cluster
    private let ledger: SchemaLedger
    private let users: [RegistryUser]
    private let clients: [KafkaClient]
    private let auditor: BlockingClient

    init(userCount: Int, cluster: Cluster) {
        let ledger = SchemaLedger(world: cluster.world)
        users = (0..<userCount).map { _ in RegistryUser(cluster: cluster, ledger: ledger) }
        clients = users.map(cluster.addKafkaClient(drivenBy:))
        (self.cluster, self.ledger, auditor) = (cluster, ledger, BlockingClient(cluster: cluster))
    }

    var registeredCount: Int { ledger.kept.count }

    func finish() {
        let (registered, produced) = (ledger.kept.count, users[0].producedCount)
        cluster.require("the schema registry makes progress") {
            ledger.kept.count > registered && users[0].producedCount > produced
                ? nil : "no registration or record"
        }
        for client in clients { client.isQuiet = true }
        cluster.require("every request gets a response") {
            clients.allSatisfy(\.isAnswered) ? nil : "a registry request"
        }
        cluster.require("all brokers have the same schemas") {
            let lists = clients[0].servers.map {
                auditor.call(RegistryUser.request("GET", "schemas"), version: 0, at: $0)
            }
            guard let body = lists[0]?.body, lists.allSatisfy({ $0?.status == 200 && $0?.body == body })
            else { return "sizes \(lists.map { $0?.body.count })" }
            let found = Set(
                (JSON(parsing: body)?.items ?? []).map { item in
                    ["subject", "version", "id", "schema"].map { item[$0]?.string ?? "\(item[$0] ?? .null)" }
                })
            for entry in ledger.kept
            where !found.contains([entry.subject, "\(entry.version)", "\(entry.id)", entry.text]) {
                cluster.world.fail("an acknowledged schema is never lost", "\(entry)")
            }
            return nil
        }
    }
}
