/// The variables with which the Apache and Confluent images name key stores and password files in `/etc/kafka/secrets`.
struct KeyStoreVariables {
    private static let directory = "/etc/kafka/secrets"
    private static let properties: [(variable: String, property: String)] = [
        ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
        ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
        ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
        ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
        ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
    ]

    private let found: [(variable: EnvironmentVariables.Variable, property: String)]

    init(_ variables: inout EnvironmentVariables) {
        found = Self.properties.compactMap { name, property in variables.take(name).map { ($0, property) } }
    }

    /// As in the images, these win over the variables of the properties themselves.
    func apply(to properties: inout Properties) {
        if let first = found.first, !DeclaredListeners(properties.resolved).usesTLS {
            return properties.refuse(
                first.variable.name,
                "no listener uses TLS; set SSL in listener.security.protocol.map, or unset the variable")
        }
        for (variable, property) in found
        where properties.property(property)?.place.hasPrefix("--override ") != true {
            let mounted = "\(Self.directory)/\(variable.value)"
            let path =
                variable.value.hasPrefix("/") && !EnvironmentVariables.exists(mounted)
                ? variable.value : mounted
            let value =
                property.hasSuffix(".location")
                ? path : EnvironmentVariables.contents(ofFile: path, for: variable.name, &properties)
            if let value { properties.set(property, value, place: variable.name) }
        }
    }
}
