import Authentication

/// Tells the operator of a ZooKeeper-based Kafka which lines replace `zookeeper.connect`.
enum ZooKeeperModeAdvice {
    /// One problem with a place, followed by lines without one.
    static func problems(for connect: Properties.Property, in properties: Properties) -> [SettingsProblem] {
        // An operator who set a variable gets variables, with the same prefix.
        let prefix = ["KAFKA_CFG_", "KAFKA_"].first { connect.place == $0 + "ZOOKEEPER_CONNECT" }
        func spelled(_ name: String) -> String {
            prefix.map { $0 + name.uppercased().replacing(".", with: "_") } ?? name
        }
        let (lines, port) = replacement(in: properties)
        let formatting =
            prefix == nil
            ? "run 'needletail format FILE --cluster-id ID' on each" : "give all the same CLUSTER_ID"
        let cluster =
            "For a cluster, give each broker's CONTROLLER listener an address that the others can reach, "
            + "list them all in \(spelled("controller.quorum.voters")) (1@a:\(port),2@b:\(port),3@c:\(port)), and \(formatting)."
        return [
            SettingsProblem(
                place: connect.place,
                message:
                    "'zookeeper.connect' is not needed: Needletail does not use an external ZooKeeper. For a single broker, remove it and set:"
            )
        ]
            + (lines.map { "    \(spelled($0.name))=\($0.value)" } + [cluster]).map {
                SettingsProblem(place: "", message: $0)
            }
    }

    private static func replacement(in properties: Properties) -> (
        lines: [(name: String, value: String)], port: UInt16
    ) {
        let declared = DeclaredListeners(properties)
        let reader = SettingsReader(properties)
        let id = max(0, (properties["node.id"] ?? properties["broker.id"]).flatMap { Int32($0) } ?? 1)
        let clients = declared.all.filter { $0.name != "CONTROLLER" }
        let port = (9093...UInt16.max).first { port in !clients.contains { $0.port == port } } ?? 9093
        let controller = Listener(name: "CONTROLLER", host: "127.0.0.1", port: port)
        let protocols = clients.map { "\($0.name):\(declared[$0.name].rawValue)" }
        let others = reader.list("listener.security.protocol.map").filter { entry in
            properties["listener.security.protocol.map"] != nil
                && !(clients + [controller]).contains { entry.uppercased().hasPrefix($0.name + ":") }
        }
        let lines = [
            ("process.roles", "broker,controller"),
            ("node.id", "\(id)"),
            ("listeners", (clients + [controller]).map(\.description).joined(separator: ",")),
            ("controller.listener.names", "CONTROLLER"),
            (
                "listener.security.protocol.map",
                (protocols + others + ["CONTROLLER:PLAINTEXT"]).joined(separator: ",")
            ),
            ("controller.quorum.voters", "\(id)@\(controller.address)"),
        ]
        return (lines, port)
    }
}
