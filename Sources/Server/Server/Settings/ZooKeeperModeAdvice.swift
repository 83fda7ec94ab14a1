import Assembly
import Authentication
import Configuration
import CoreProperties
import Metadata

/// Tells the operator of a ZooKeeper-based Kafka which lines replace `zookeeper.connect`.
///
/// The controller listener gets the protocol and login of the inter-broker listener, so brokers keep their principal.
struct ZooKeeperModeAdvice {
    private let place: String
    private let properties: Properties
    private let declared: DeclaredListeners
    private let clients: [Listener]
    private let controller: Listener
    private let interBroker: String?
    /// An operator who set a variable gets variables, with the same prefix.
    private let prefix: String?

    init(_ connect: Properties.Property, in properties: Properties) {
        (place, self.properties, declared) = (connect.place, properties, DeclaredListeners(properties))
        prefix = ["KAFKA_CFG_", "KAFKA_"].first { connect.place == $0 + "ZOOKEEPER_CONNECT" }
        let clients = declared.all.filter { $0.name != "CONTROLLER" }
        self.clients = clients
        let port = (9093...UInt16.max).first { port in !clients.contains { $0.port == port } } ?? 9093
        controller = Listener(name: "CONTROLLER", host: "127.0.0.1", port: port)
        var reader = SettingsReader(properties)
        interBroker =
            ListenerProtocols(clients: clients, controllers: [], dialed: nil, &reader).interBrokerListener
    }

    /// One problem with a place, followed by lines without one.
    func problems(signOfCluster: String) -> [SettingsProblem] {
        let first =
            "Needletail does not use an external ZooKeeper, and this broker may be one of several (\(signOfCluster)). "
            + "Remove '\(spelled("zookeeper.connect"))', and set:"
        let lines = (quorumLines + securityLines).map { "    " + $0 } + notes
        return [SettingsProblem(place: place, message: first)]
            + lines.map { SettingsProblem(place: "", message: $0) }
    }

    private var securityProtocol: SecurityProtocol { interBroker.map { declared[$0] } ?? .plaintext }

    private var mechanism: String? {
        securityProtocol.usesSASL ? properties["sasl.mechanism.inter.broker.protocol"] : nil
    }

    private var quorumLines: [String] {
        let id = max(
            0,
            (properties["node.id"] ?? properties["broker.id"]).flatMap { Int32($0) }
                ?? NodeProperties.nodeID.defaultValue)
        let others = ConfigDefinition.list(properties["listener.security.protocol.map"] ?? "").filter {
            entry in
            !(clients + [controller]).contains { entry.uppercased().hasPrefix($0.name + ":") }
        }
        let protocols =
            clients.map { "\($0.name):\(declared[$0.name].rawValue)" } + others + [
                "CONTROLLER:\(securityProtocol.rawValue)"
            ]
        var lines = [
            line("process.roles", "broker,controller"), line("node.id", "\(id)"),
            line("listeners", (clients + [controller]).map(\.description).joined(separator: ",")),
            line("controller.listener.names", "CONTROLLER"),
            line("listener.security.protocol.map", protocols.joined(separator: ",")),
            line("controller.quorum.voters", "\(id)@\(controller.address)"),
        ]
        // It may have been derived from properties that count only in ZooKeeper mode.
        if let advertised = properties["advertised.listeners"] {
            lines.append(line("advertised.listeners", advertised))
        }
        return lines
    }

    private var securityLines: [String] {
        guard let interBroker, securityProtocol != .plaintext else { return [] }
        var lines = mechanism.map { [line("sasl.mechanism.controller.protocol", $0)] } ?? []
        let source = TLSListenerSettings.prefix(of: interBroker)
        var usesBitnamiLogin = false
        for property in properties.properties where property.name.hasPrefix(source) {
            guard let definition = ConfigCatalogue.broker[property.name],
                ["ssl.", "sasl."].contains(where: definition.name.hasPrefix)
            else { continue }
            let isVariable = property.place.hasPrefix("KAFKA_")
            if definition.name == "sasl.jaas.config", isVariable, !property.place.contains("_LISTENER_NAME_")
            {
                usesBitnamiLogin = true
                continue
            }
            let value =
                definition.type == .password
                ? "<the value of \(isVariable ? property.place : property.name)>" : property.value
            lines.append(
                line(
                    TLSListenerSettings.prefix(of: controller.name) + property.name.dropFirst(source.count),
                    value))
        }
        if usesBitnamiLogin {
            lines += ["USER", "PASSWORD"].map {
                "KAFKA_CONTROLLER_\($0)=<the value of KAFKA_INTER_BROKER_\($0)>"
            }
        }
        return lines
    }

    private var notes: [String] {
        let port = controller.port
        let formatting =
            prefix == nil
            ? "run 'needletail format FILE --cluster-id ID' on each" : "give all the same CLUSTER_ID"
        var notes = [
            "That runs a single broker, whose replication factors must be 1. For a cluster, give each broker its own \(spelled("node.id")) and a CONTROLLER address "
                + "that the others can reach\(securityProtocol.usesTLS ? " and its certificate names" : ""), list them all in "
                + "\(spelled("controller.quorum.voters")) (1@a:\(port),2@b:\(port),3@c:\(port)), and \(formatting)."
        ]
        if let mechanism, mechanism.hasPrefix("SCRAM") {
            notes.append(
                "Users in ZooKeeper are not copied. Create the brokers' user with "
                    + "'needletail format FILE --cluster-id ID --add-scram \(mechanism)=[name=USER,password=PASSWORD]' before the first start"
                    + (prefix == nil
                        ? "." : ", or with KAFKA_INTER_BROKER_USER and KAFKA_INTER_BROKER_PASSWORD.")
            )
        }
        if let interBroker, mechanism != nil,
            SASLLoginFile.javaOptionsOfProcess.contains(SASLLoginFile.property)
        {
            notes.append(
                "If the JAAS file has a section \(interBroker.lowercased()).KafkaServer, copy it as controller.KafkaServer."
            )
        }
        return notes
    }

    private func line(_ name: String, _ value: String) -> String { "\(spelled(name))=\(value)" }

    private func spelled(_ name: String) -> String {
        prefix.map { $0 + name.uppercased().replacing("-", with: "___").replacing(".", with: "_") } ?? name
    }
}
