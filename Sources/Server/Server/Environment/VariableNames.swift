import Assembly
import Configuration

/// Maps the names of `KAFKA_*` variables to property names, and recognizes the variables that are not properties.
enum VariableNames {
    private static let byLowercaseName = Dictionary(
        ConfigCatalogue.broker.names.map { ($0.lowercased(), $0) }
    ) { first, _ in first }

    /// `_` is a dot, `__` an underscore and `___` a hyphen.
    /// - Parameter listeners: a listener or mechanism name is also recognized with single underscores in it.
    static func property(of variable: String, listeners: [String] = []) -> String {
        let name = variable.dropFirst(variable.hasPrefix("KAFKA_CFG_") ? "KAFKA_CFG_".count : "KAFKA_".count)
            .lowercased()
            .replacing("_", with: ".").replacing("...", with: "-").replacing("..", with: "_")
        let prefix = "listener.name."
        guard name.hasPrefix(prefix) else { return byLowercaseName[name] ?? name }
        let rest = name.dropFirst(prefix.count).replacing("scram.sha.", with: "scram-sha-")
        // The longest name first: SASL_SSL_... must not be taken for a listener named SASL, if both exist.
        let candidates = listeners.map { $0.lowercased() }.sorted { $0.count > $1.count }.compactMap {
            listener -> String? in
            let dotted = String(listener.map { "_-".contains($0) ? "." : $0 }) + "."
            return rest.hasPrefix(dotted) ? "\(prefix)\(listener).\(rest.dropFirst(dotted.count))" : nil
        }
        return candidates.first { ConfigCatalogue.broker[$0] != nil } ?? prefix + rest
    }

    private static let ofImage: Set<String> = [
        "KAFKA_BASE_DIR", "KAFKA_CERTS_DIR", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_CLIENT_SASL_MECHANISM",
        "KAFKA_CONF_DIR", "KAFKA_CONF_FILE", "KAFKA_BROKER", "KAFKA_DATA",
        "KAFKA_DAEMON_GROUP", "KAFKA_DAEMON_USER", "KAFKA_ENABLE_KRAFT", "KAFKA_HOME",
        "KAFKA_INITSCRIPTS_DIR", "KAFKA_SCALA_VERSION",
        "KAFKA_VERSION", "KAFKA_VOLUME_DIR",
    ]

    /// What a variable is for, if it is known not to be a property.
    static func otherPurpose(of variable: String, value: String) -> String? {
        if isServiceLink(variable, value) { return "it is a Kubernetes service link" }
        if variable == "KAFKA_OPTS" {
            return "it configures the JVM; only -Djava.security.auth.login.config is read"
        }
        if variable.hasPrefix("KAFKA_LOG4J") || variable.hasPrefix("KAFKA_TOOLS_LOG4J") {
            return "it configures Log4j; use --log-level"
        }
        if variable.hasPrefix("KAFKA_JMX_") {
            return "it configures JMX; metrics are served on http.listener"
        }
        if variable.hasSuffix("_OPTS") || variable == "KAFKA_DEBUG" { return "it configures the JVM" }
        if ofImage.contains(variable) {
            return "it configures the scripts of another image"
        }
        return nil
    }

    /// Kubernetes sets these in every pod for each service whose name begins with `kafka`.
    private static func isServiceLink(_ variable: String, _ value: String) -> Bool {
        if variable.hasSuffix("_SERVICE_HOST") || (variable + "_").contains("_SERVICE_PORT_") { return true }
        if variable.hasSuffix("_PORT") && ["tcp://", "udp://", "sctp://"].contains(where: value.hasPrefix) {
            return true
        }
        let words = variable.split(separator: "_")
        return words.indices.dropLast(2).contains {
            words[$0] == "PORT" && UInt16(words[$0 + 1]) != nil
                && ["TCP", "UDP", "SCTP"].contains(words[$0 + 2])
        }
    }

    private static let securityWords: Set<Substring> = [
        "acl", "acls", "auth", "ca", "mtls", "ssl", "super", "tls", "user", "username", "users",
    ]
    private static let securityStems: [String] = [
        "authenticat", "authori", "cert", "credential", "encrypt", "jaas", "kerberos", "keystore", "ldap",
        "oauth", "passw", "principal", "sasl",
        "scram", "secret", "secur", "truststore",
    ]

    /// Whether the operator may rely on an unknown property to protect the broker.
    static func concernsSecurity(_ property: String) -> Bool {
        [property, SettingsReader.nearestName(to: property)].compactMap { $0 }.contains { name in
            name == "listeners"
                || name.split { ".-_".contains($0) }.contains { word in
                    securityWords.contains(word) || securityStems.contains { word.hasPrefix($0) }
                }
        }
    }
}
