import Authentication
import Configuration
import Metadata
import Vocabulary

/// Turns the TLS and SASL variables of Bitnami's image into properties and SCRAM users.
///
/// These variables replace a file's values, and must not contradict other variables. The image's well-known default users and passwords are never created.
struct BitnamiSecurity {
    private typealias Variable = EnvironmentVariables.Variable
    private typealias User = (name: String, password: String)

    private static let tlsVariables = [
        "KAFKA_TLS_TYPE", "KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_TRUSTSTORE_FILE", "KAFKA_CERTIFICATE_PASSWORD",
    ]
    private static let saslVariables = [
        "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER",
        "KAFKA_INTER_BROKER_PASSWORD",
        "KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
    ]

    private var found: [String: Variable] = [:]
    /// `KAFKA_TLS_<LISTENER>_CLIENT_AUTH`
    private let listenerClientAuth: [Variable]
    private let directories: [String]
    private let hasPrefixedVariables: Bool
    private var scramUsers: [ScramUserCredential] = []

    static func configDirectories(mounted: String?) -> [String] {
        [mounted.flatMap { $0.isEmpty ? nil : $0 } ?? "/bitnami/kafka/config", "/opt/bitnami/kafka/config"]
    }

    init(_ variables: inout EnvironmentVariables, _ properties: inout Properties) {
        hasPrefixedVariables = variables.names.contains { $0.hasPrefix("KAFKA_CFG_") }
        directories = Self.configDirectories(mounted: variables.take("KAFKA_MOUNTED_CONF_DIR")?.value)
        for name in Self.tlsVariables + Self.saslVariables {
            found[name] = variables.takeOrRead(name, &properties)
        }
        listenerClientAuth = variables.names.filter {
            $0.hasPrefix("KAFKA_TLS_") && $0.hasSuffix("_CLIENT_AUTH")
        }.compactMap { variables.take($0) }
    }

    /// - Returns: the SCRAM users of a new cluster.
    mutating func apply(to properties: inout Properties) -> [ScramUserCredential] {
        let listeners = DeclaredListeners(properties.resolved)
        let (tls, sasl) = (
            Self.tlsVariables.compactMap { found[$0] } + listenerClientAuth,
            Self.saslVariables.compactMap { found[$0] }
        )
        if listeners.usesTLS {
            if hasPrefixedVariables || !tls.isEmpty { configureTLS(listeners, &properties) }
        } else if let variable = tls.first {
            properties.refuse(
                variable.name,
                "no listener uses TLS; set SSL in listener.security.protocol.map, or unset the variable")
        }
        if listeners.usesSASL {
            if hasPrefixedVariables || !sasl.isEmpty { configureSASL(listeners, &properties) }
        } else if let variable = sasl.first {
            properties.refuse(
                variable.name,
                "no listener uses SASL; set SASL_SSL in listener.security.protocol.map, or unset the variable"
            )
        }
        return scramUsers
    }

    // MARK: - TLS

    private func configureTLS(_ listeners: DeclaredListeners, _ properties: inout Properties) {
        // Unlike Kafka, the image requires client certificates by default.
        if let variable = found["KAFKA_TLS_CLIENT_AUTH"] {
            Self.set("ssl.client.auth", to: variable, &properties)
        }
        properties.setDefault("ssl.client.auth", "required")
        for variable in listenerClientAuth {
            guard
                let listener = listeners.names.first(where: { "KAFKA_TLS_\($0)_CLIENT_AUTH" == variable.name }
                ), listeners[listener].usesTLS
            else {
                properties.refuse(
                    variable.name, "no TLS listener has this name; correct or unset the variable")
                continue
            }
            Self.set(TLSListenerSettings.prefix(of: listener) + "ssl.client.auth", to: variable, &properties)
        }
        let type = found["KAFKA_TLS_TYPE"]?.value.uppercased() ?? "JKS"
        guard type == "JKS" || type == "PEM" else {
            return properties.refuse("KAFKA_TLS_TYPE", "use JKS or PEM")
        }
        if let password = found["KAFKA_CERTIFICATE_PASSWORD"] {
            for store in type == "PEM" ? ["key"] : ["key", "keystore", "truststore"] {
                properties.setDefault("ssl.\(store).password", password.value, place: password.name)
            }
        }
        configureStores(isPEM: type == "PEM", listeners, &properties)
    }

    /// - Parameter value: what the variable means for this property, if that is not its own value.
    private static func set(
        _ name: String, to variable: Variable, value: String? = nil, _ properties: inout Properties
    ) {
        let value = value ?? variable.value
        guard let before = properties.property(name),
            before.place.hasPrefix("KAFKA_") || before.place.hasPrefix("--override ")
        else {
            return properties.set(name, value, place: variable.name)
        }
        if before.place.hasPrefix("KAFKA_"), before.value.exact != value.exact {
            properties.refuse(
                variable.name, "\(before.place) gives '\(name)' another value; unset one of them")
        }
    }

    private func configureStores(isPEM: Bool, _ listeners: DeclaredListeners, _ properties: inout Properties)
    {
        func path(_ name: String) -> String {
            let paths = directories.map { "\($0)/certs/\(name)" }
            return paths.first(where: EnvironmentVariables.exists) ?? paths[0]
        }
        let configured = properties
        /// For all TLS listeners.
        func isSet(_ names: String...) -> Bool {
            listeners.names.filter { listeners[$0].usesTLS }.allSatisfy { listener in
                names.contains {
                    configured[$0] ?? configured[TLSListenerSettings.prefix(of: listener) + $0] != nil
                }
            }
        }
        let place = found["KAFKA_TLS_TYPE"]?.name ?? "default"
        if let variable = found["KAFKA_TLS_TRUSTSTORE_FILE"] {
            Self.set("ssl.truststore.location", to: variable, &properties)
        } else if !isSet("ssl.truststore.location", "ssl.truststore.certificates") {
            // Without a trust store the system's authorities would be trusted, so a missing file must be an error.
            properties.set(
                "ssl.truststore.location", path(isPEM ? "kafka.truststore.pem" : "kafka.truststore.jks"),
                place: place)
        }
        if isSet("ssl.keystore.location", "ssl.keystore.key") { return }
        guard isPEM else {
            return properties.set("ssl.keystore.location", path("kafka.keystore.jks"), place: place)
        }
        for (property, file) in [
            ("ssl.keystore.key", "kafka.keystore.key"),
            ("ssl.keystore.certificate.chain", "kafka.keystore.pem"),
        ] {
            if let text = EnvironmentVariables.contents(ofFile: path(file), for: place, &properties) {
                properties.set(property, text, place: place)
                properties.pemFiles[text] = path(file)
            }
        }
    }

    // MARK: - SASL

    private mutating func configureSASL(_ listeners: DeclaredListeners, _ properties: inout Properties) {
        properties.setDefault("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
        let clients = clientUsers(&properties)
        let broker = login("KAFKA_INTER_BROKER", defaultName: "user", &properties)
        let controller = login("KAFKA_CONTROLLER", defaultName: "controller_user", &properties)
        let interBroker = interBrokerListener(listeners, properties)
        for listener in listeners.names where listeners[listener].usesSASL {
            let isController = listeners.controllerNames.contains(listener)
            let property =
                isController ? "sasl.mechanism.controller.protocol" : "sasl.mechanism.inter.broker.protocol"
            let enabled = TLSListenerSettings.prefix(of: listener) + "sasl.enabled.mechanisms"
            if isController, let mechanism = properties.property(property) {
                properties.setDefault(enabled, mechanism.value, place: mechanism.place)
            }
            let own = isController ? controller : listener == interBroker ? broker : nil
            for mechanism in ConfigDefinition.list(
                properties[enabled] ?? properties["sasl.enabled.mechanisms"] ?? ""
            ).compactMap(SASLMechanism.init) {
                configure(
                    mechanism, of: listener, own: own, clients: isController ? [] : clients, &properties)
            }
        }
    }

    /// - Parameter own: the user that this node logs in as on that listener of its peers.
    private mutating func configure(
        _ mechanism: SASLMechanism, of listener: String, own: User?, clients: [User],
        _ properties: inout Properties
    ) {
        let users = (own.map { [$0] } ?? []) + clients
        guard !users.isEmpty, mechanism != .oauthBearer else { return }
        var options = own.map { [("username", $0.name), ("password", $0.password)] } ?? []
        for (index, user) in users.enumerated() {
            if let first = users[..<index].first(where: { $0.name == user.name }) {
                if first.password != user.password { refuseTwoPasswords(of: user.name, &properties) }
            } else if let scram = mechanism.scram {
                let stored = ScramArgument.credential(
                    user: user.name, mechanism: scram, password: user.password)
                if !scramUsers.contains(where: {
                    $0.user.exact == user.name.exact && $0.mechanism == stored.mechanism
                }) {
                    scramUsers.append(stored)
                }
            } else {
                options.append(("user_\(user.name)", user.password))
            }
        }
        let entry =
            [SASLProperties.loginModule(of: mechanism), "required"]
            + options.map { "\(Self.quoted($0.0))=\(Self.quoted($0.1))" }
        let name =
            "\(TLSListenerSettings.prefix(of: listener))\(mechanism.rawValue.lowercased()).sasl.jaas.config"
        // There are users, so one of the variables is set.
        let variable = Self.saslVariables.compactMap { found[$0] }[0]
        Self.set(name, to: variable, value: entry.joined(separator: " ") + ";", &properties)
    }

    private func refuseTwoPasswords(of user: String, _ properties: inout Properties) {
        let message = "the user \(user) has two different passwords; give each user its own name"
        if !properties.problems.contains(where: { $0.message == message }) {
            properties.refuse("KAFKA_CLIENT_USERS", message)
        }
    }

    private func interBrokerListener(_ listeners: DeclaredListeners, _ properties: Properties) -> String? {
        var reader = SettingsReader(properties.resolved)
        let clients = listeners.all.filter { !listeners.controllerNames.contains($0.name) }
        return ListenerProtocols(clients: clients, controllers: [], dialed: nil, &reader).interBrokerListener
    }

    private func clientUsers(_ properties: inout Properties) -> [User] {
        func list(_ name: String) -> [String]? {
            found[name]?.value.split { ",;".contains($0) || $0.isWhitespace }.map(String.init)
        }
        let passwords = list("KAFKA_CLIENT_PASSWORDS") ?? []
        let names = list("KAFKA_CLIENT_USERS") ?? (passwords.isEmpty ? [] : ["user"])
        if names.count != passwords.count {
            properties.refuse(
                "KAFKA_CLIENT_PASSWORDS",
                "list one password for each of KAFKA_CLIENT_USERS; there is no default password")
        }
        return Array(zip(names, passwords))
    }

    private func login(_ prefix: String, defaultName: String, _ properties: inout Properties) -> User? {
        let name = found[prefix + "_USER"]
        if let password = found[prefix + "_PASSWORD"] { return (name?.value ?? defaultName, password.value) }
        if let name {
            properties.refuse(name.name, "set \(prefix)_PASSWORD too; there is no default password")
        }
        return nil
    }

    private static func quoted(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            if scalar == "\"" || scalar == "\\" { quoted += "\\" }
            quoted += scalar == "\n" ? "\\n" : scalar == "\r" ? "\\r" : String(scalar)
        }
        return quoted + "\""
    }
}
