import JSONValues
import Messages
import Records
import Vocabulary

/// Registers, reads and deletes schemas through random brokers, and produces records that name them.
final class RegistryUser: ClientDriver {
    private static let topic: String = "validated"
    private static let foundRule: String = "an acknowledged schema is found on every broker"

    let pauseMs: Int = 40
    private(set) var producedCount: Int = 0
    private unowned let cluster: Cluster
    private let ledger: SchemaLedger
    private var doomed: (subject: String, isSoftDeleted: Bool)?

    private var world: World { cluster.world }

    init(cluster: Cluster, ledger: SchemaLedger) { (self.cluster, self.ledger) = (cluster, ledger) }

    static func request(_ method: String, _ path: String..., body: JSON? = nil) -> SchemaRegistryRequest {
        SchemaRegistryRequest(method: method, path: path, body: Array((body?.description ?? "").utf8))
    }

    func act(as client: KafkaClient) {
        guard let server = client.servers.randomElement(using: &world.workload),
            client.isConnected(to: server)
        else { return }
        switch Int.random(in: 0..<8, using: &world.workload) {
        case 0, 1: register(isKept: true, client, at: server)
        case 2:
            if doomed == nil {
                register(isKept: false, client, at: server)
            } else {
                delete(client, at: server)
            }
        case 3: produce(client, via: server)
        default: read(client, at: server)
        }
    }

    private func register(isKept: Bool, _ client: KafkaClient, at server: HostID) {
        // Two clients often register the same text at once.
        let number = ledger.nextNumber()
        let text = #"{"type":"record","name":"R","doc":"\#(isKept ? number / 2 : -number)","fields":[]}"#
        let subject =
            isKept
            ? (world.workload.once(in: 4) ? Self.topic + "-value" : "kept-\(number / 20)")
            : "doomed-\(number)"
        client.ask(
            Self.request("POST", "subjects", subject, "versions", body: ["schema": .string(text)]),
            version: 0, at: server
        ) { [self] response in
            guard let json = body(of: response, "a valid schema is registered") else { return }
            ledger.registered(
                .init(
                    subject: subject, version: json["version"]?.integer ?? -1, id: json["id"]?.integer ?? -1,
                    text: text), isKept: isKept)
            if !isKept { doomed = (subject, false) }
        }
    }

    private func delete(_ client: KafkaClient, at server: HostID) {
        guard let (subject, isSoftDeleted) = doomed.take() else { return }
        var (request, flag) = (Self.request("DELETE", "subjects", subject), SchemaRegistryRequest.Parameter())
        (flag.name, flag.value) = ("permanent", "\(isSoftDeleted)")
        request.parameters = [flag]
        client.ask(request, version: 0, at: server) { [self] in
            if body(of: $0, Self.foundRule) != nil, !isSoftDeleted { doomed = (subject, true) }
        }
    }

    private func read(_ client: KafkaClient, at server: HostID) {
        guard let entry = ledger.kept.last else { return }
        let isByID = world.workload.once(in: 2)
        let request =
            isByID
            ? Self.request("GET", "schemas", "ids", "\(entry.id)")
            : Self.request("GET", "subjects", entry.subject, "versions", "latest")
        client.ask(request, version: 0, at: server) { [self] response in
            guard let json = body(of: response, Self.foundRule) else { return }
            if isByID ? json["schema"]?.string != entry.text : json["version"]?.integer ?? 0 < entry.version {
                world.fail(Self.foundRule, "\(server) responded \(json) after \(entry)")
            }
        }
    }

    private func produce(_ client: KafkaClient, via server: HostID) {
        guard cluster.state(of: Self.topic) != nil else { return createTopic(client, at: server) }
        guard let entry = ledger.kept.last(where: { $0.subject == Self.topic + "-value" }),
            let leader = cluster.presumedLeader(of: Self.topic), client.isConnected(to: leader)
        else { return }
        let isValid = !world.workload.once(in: 3)
        var builder = BatchBuilder()
        builder.append(
            timestamp: -1, key: nil,
            value: [0] + withUnsafeBytes(of: Int32(entry.id).bigEndian, Array.init) + (isValid ? [] : [1]))
        let request = ProduceRequest(topic: Self.topic, batches: [(0, builder.finish())], timeoutMs: 1000)
        client.ask(request, version: 11, at: leader) { [self] response in
            guard let result = response.responses.first?.partitionResponses.first else { return }
            if result.errorCode == 0 { producedCount += 1 }
            if result.errorCode == (isValid ? ErrorCode.invalidRecord : .none).rawValue {
                world.fail(
                    "exactly the invalid records are refused",
                    "\(entry): \(result.errorMessage ?? "accepted")")
            }
        }
    }

    private func createTopic(_ client: KafkaClient, at server: HostID) {
        TopicAdmin(cluster: cluster, replicas: 3...3).create(
            Self.topic, configs: [("value.schema.validation", "payload")], client, at: server)
    }

    /// Nil if the registry is unavailable.
    private func body(of response: SchemaRegistryResponse, _ rule: String) -> JSON? {
        if response.status / 100 == 4 { world.fail(rule, String(decoding: response.body, as: UTF8.self)) }
        return response.status == 200 ? JSON(parsing: response.body) : nil
    }
}
