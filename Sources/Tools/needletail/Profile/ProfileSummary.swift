import Authentication
import CommandSupport
import JSONValues
import Server

/// What may be shown of a profile. It opens no file that the profile names, so a missing certificate hides nothing.
struct ProfileSummary {
    let name: String
    let path: String
    let user: String?
    /// In the order of the file. A hidden value is nil.
    let properties: [(name: String, value: String?)]

    /// Every other property is hidden, so that a secret under an unknown name stays secret.
    private static let publicNames: Set<String> = Set(
        ProfilePort.allCases.map(\.property) + [
            "metadata.broker.list", "client.id", "config.providers", "security.protocol", "sasl.mechanism",
            "sasl.mechanisms",
            "sasl.username", "ssl.ca.location", "ssl.certificate.location", "ssl.key.location",
            "ssl.keystore.location", "ssl.keystore.type", "ssl.truststore.location", "ssl.truststore.type",
            "ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites",
            "ssl.endpoint.identification.algorithm",
            "enable.ssl.certificate.verification", "https.ca.location", "sasl.oauthbearer.method",
            "sasl.oauthbearer.client.id", "sasl.oauthbearer.scope", ClientConfig.zookeeperTLSProperty,
        ])

    init(name: String, path: String) throws(SettingsProblem) {
        let text = try ClientProperties.text(ofFile: path)
        let parsed = try ClientProperties(
            parsing: text, path: path, dialect: ClientProperties.dialects(of: text)[0],
            resolvesProviders: false)
        self.name = name
        self.path = path
        let login = parsed[ClientCredentials.jaas].flatMap { try? JAASEntry(parsing: $0) }
        user = parsed["sasl.username"] ?? login?.options["username"]
        // In a broken file, the rest of a secret's line looks like a property without a dot in its name.
        properties = parsed.entries.filter {
            $0.name.contains(".") && !$0.value.isEmpty || Self.publicNames.contains($0.name)
        }
        .map { ($0.name, Self.publicNames.contains($0.name) ? $0.value : nil) }
    }

    subscript(name: String) -> String? { properties.first { $0.name == name }?.value }

    var bootstrap: String? { self[ProfilePort.kafka.property] ?? self["metadata.broker.list"] }
    var securityProtocol: String {
        self["security.protocol"]?.uppercased() ?? SecurityProtocol.plaintext.rawValue
    }

    func json(isCurrent: Bool) -> JSON {
        return .object([
            ("profile", .string(name)), ("current", .bool(isCurrent)), ("path", .string(path)),
            ("bootstrap", .of(bootstrap)), ("securityProtocol", .string(securityProtocol)),
            ("user", .of(user)),
            ("properties", .object(properties.map { ($0.name, .of($0.value)) })),
        ])
    }
}
