package import Authentication
package import ConfigSources
import Vocabulary

/// The SASL properties of Java clients and of librdkafka.
package enum ClientCredentials: Sendable {
    case password(SASLLogin, password: String)
    case bearer(BearerCredentials)

    package static let jaas: String = "sasl.jaas.config"
    /// The properties that give an identity.
    package static let secretNames: [String] =
        [jaas, "sasl.username", "sasl.password"] + BearerCredentials.secretNames
    package static let names: [String] =
        ["sasl.mechanism", "sasl.mechanisms"] + secretNames + BearerCredentials.otherNames
        + builtInClasses.map(\.name)
    /// Timers, settings for validating tokens, and Kerberos settings, which many files carry unused.
    static let harmlessPrefixes: [String] = [
        "sasl.kerberos.", "sasl.login.refresh.", "sasl.login.retry.", "sasl.login.connect.timeout.ms",
        "sasl.login.read.timeout.ms", "sasl.oauthbearer.jwks.", "sasl.oauthbearer.expected.",
        "sasl.oauthbearer.clock.skew.seconds", "sasl.oauthbearer.scope.claim.name",
        "sasl.oauthbearer.sub.claim.name",
    ]

    /// Properties that select Java code, and the classes of Kafka whose behavior is built in here.
    private static let builtInClasses: [(name: String, classes: [String])] = [
        ("sasl.login.class", ["DefaultLogin", "OAuthBearerRefreshingLogin"]),
        (
            "sasl.client.callback.handler.class",
            ["SaslClientCallbackHandler", "OAuthBearerSaslClientCallbackHandler"]
        ),
        (
            "sasl.login.callback.handler.class",
            ["OAuthBearerLoginCallbackHandler", "OAuthBearerUnsecuredLoginCallbackHandler"]
        ),
        (
            "sasl.oauthbearer.jwt.retriever.class",
            ["DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "FileJwtRetriever"]
        ),
        ("sasl.oauthbearer.jwt.validator.class", ["DefaultJwtValidator", "ClientJwtValidator"]),
    ]

    package init(_ properties: ClientProperties) throws(SettingsProblem) {
        let choices = "use one of \(SASLMechanism.allCases.map(\.rawValue).joined(separator: ", "))"
        let property = properties["sasl.mechanisms"] == nil ? "sasl.mechanism" : "sasl.mechanisms"
        let name = try properties.value(ofAny: "sasl.mechanism", "sasl.mechanisms")?.uppercased()
        guard let mechanism = name.flatMap(SASLMechanism.init) else {
            let cause =
                name == nil
                ? "it is not set" : name == "GSSAPI" ? "Kerberos is not supported" : "unknown mechanism"
            throw properties.problem(property, "\(cause); \(choices)")
        }
        for (name, classes) in Self.builtInClasses {
            guard let value = properties[name], !Self.isKafkaClass(value, among: classes) else { continue }
            throw properties.problem(name, "Java classes cannot be loaded; remove the property")
        }
        let entry = try Self.entry(properties, for: mechanism)
        if mechanism == .oauthBearer {
            self = .bearer(try BearerCredentials(properties, entry: entry))
        } else {
            self = try Self.password(mechanism, properties, options: entry?.options ?? [:])
        }
    }

    package func login() throws -> SASLLogin {
        switch self {
        case .password(let login, _): login
        case .bearer(let bearer): try bearer.login()
        }
    }

    /// The value of an HTTP `Authorization` header.
    package func httpAuthorization() throws -> String {
        switch self {
        case .password(let login, let password):
            "Basic " + Base64.encode(Array("\(login.user):\(password)".utf8))
        case .bearer(let bearer): "Bearer " + (try bearer.token())
        }
    }

    private static func isKafkaClass(_ name: String, among classes: [String]) -> Bool {
        name.hasPrefix("org.apache.kafka.common.security.") && classes.contains { name.hasSuffix(".\($0)") }
    }

    private static func entry(_ properties: ClientProperties, for mechanism: SASLMechanism)
        throws(SettingsProblem)
        -> JAASEntry?
    {
        guard let text = properties[jaas] else { return nil }
        let entry = try properties.parse(jaas) { try JAASEntry(parsing: text) }
        let modules =
            mechanism == .oauthBearer ? ["OAuthBearerLoginModule"] : ["ScramLoginModule", "PlainLoginModule"]
        guard isKafkaClass(entry.loginModule, among: modules) else {
            let expected = mechanism == .plain ? modules[1] : modules[0]
            throw properties.problem(
                jaas, "\(mechanism.rawValue) needs Kafka's \(expected), with its package name")
        }
        return entry
    }

    private static func password(
        _ mechanism: SASLMechanism, _ properties: ClientProperties, options: [String: String]
    )
        throws(SettingsProblem) -> ClientCredentials
    {
        // The option is not named: after a misplaced quotation mark, it may be part of the password.
        let known = ["username", "password", "tokenauth", "serviceName"]
        guard options.keys.allSatisfy({ known.contains($0) || $0.hasPrefix("user_") }) else {
            throw properties.problem(jaas, "only the options username, password and tokenauth are supported")
        }
        func value(_ option: String) throws(SettingsProblem) -> String {
            let (own, inEntry) = (properties["sasl.\(option)"], options[option])
            if let own, let inEntry, own.exact != inEntry.exact {
                throw properties.problem(
                    "sasl.\(option)", "\(jaas) has a different value; remove one of them")
            }
            guard let value = own ?? inEntry, !value.isEmpty else {
                throw properties.problem(
                    properties[jaas] == nil ? "sasl.\(option)" : jaas,
                    "\(mechanism.rawValue) needs a \(option); set sasl.username and sasl.password, or \(jaas)"
                )
            }
            return value
        }
        let isToken = options["tokenauth"]?.lowercased() == "true"
        if isToken, mechanism.scram == nil {
            throw properties.problem(jaas, "tokenauth needs a SCRAM mechanism")
        }
        let (user, password) = (try value("username"), try value("password"))
        return .password(
            SASLLogin(mechanism, user: user, password: password, isDelegationToken: isToken),
            password: password)
    }
}
