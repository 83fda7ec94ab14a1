import Assembly
import Authentication
import Configuration
import Metadata
import SecurityConfiguration
import TLS

/// The `sasl.*` properties as one mechanism of one listener sees them: a value with both prefixes wins over one
/// with the listener's prefix, and that over one without.
final class SASLProperties: SettingSource {
    let listener: String
    let mechanism: SASLMechanism?
    private let properties: Properties
    /// The properties that were looked up, including those that another one overrides.
    private(set) var consulted: Set<String> = []
    private(set) var problems: [(name: String, message: String)] = []

    init(_ properties: Properties, listener: String, mechanism: SASLMechanism?) {
        self.properties = properties
        self.listener = listener
        self.mechanism = mechanism
    }

    /// The spellings of its name, the most specific first.
    private func spellings(_ definition: ConfigDefinition) -> [String] {
        let (prefix, name) = ("listener.name.\(listener.lowercased()).", definition.name)
        return (mechanism.map { ["\(prefix)\($0.rawValue.lowercased()).\(name)"] } ?? []) + [
            prefix + name, name,
        ]
    }

    /// The operator's value. A blank one counts as not set.
    func text(of definition: ConfigDefinition) -> String? {
        consulted.formUnion(spellings(definition))
        let value = spellings(definition).lazy.compactMap { self.properties[$0] }.first.map {
            ConfigDefinition.trimmed($0)
        }
        return value.flatMap { $0.isEmpty ? nil : String($0) }
    }

    func integer(_ setting: Setting<Int64>) -> Int64 {
        let value = self[setting]
        if value < 0 { report(setting, "the value must not be negative") }
        return min(max(value, 0), 1 << 40)
    }

    func fraction(_ setting: Setting<Double>, in range: ClosedRange<Double>) -> Double {
        if range.contains(self[setting]) { return self[setting] }
        report(setting, "the value must be between \(range.lowerBound) and \(range.upperBound)")
        return range.lowerBound
    }

    func endpoint(_ setting: Setting<String?>) -> OAuthEndpoint? {
        guard let url = self[setting] else { return nil }
        do {
            return try OAuthEndpoint(url)
        } catch {
            report(setting, error.description)
            return nil
        }
    }

    /// As in Kafka, connections to the identity provider take their `ssl.*` settings from the JAAS options.
    func providerTLS(_ entry: JAASEntry?) -> TLSSettings {
        let options = entry?.options ?? [:]
        do {
            return try TLSSettings { options[$0] }
        } catch {
            report(SecurityProperties.jaasConfig, error.description)
            return TLSSettings()
        }
    }

    /// Blames the spelling that is in force, or the most specific one if none is set.
    func report(_ setting: any AnySetting, _ message: String) {
        let names = spellings(setting.definition)
        problems.append((names.first { properties[$0] != nil } ?? names[0], message))
    }

    // MARK: - JAAS

    static func loginModule(of mechanism: SASLMechanism) -> String {
        switch mechanism {
        case .plain: SASLClassNames.root + "plain.PlainLoginModule"
        case .scramSHA256, .scramSHA512: SASLClassNames.root + "scram.ScramLoginModule"
        case .oauthBearer: SASLClassNames.root + "oauthbearer.OAuthBearerLoginModule"
        }
    }

    /// The entries with the mechanism's login module. Kafka reads the property with both prefixes, or else the
    /// static file. It ignores the other spellings, which serve as a last resort here.
    func loginEntries(javaOptions: String) -> [JAASEntry] {
        guard let module = mechanism.map(Self.loginModule) else { return [] }
        let names = spellings(SecurityProperties.jaasConfig.definition)
        if properties[names[0]] != nil {
            consulted.insert(names[0])
            guard let entry = entry(names[0]) else { return [] }
            if entry.loginModule != module {
                problems.append((names[0], "the login module must be \(module)"))
            }
            return [entry]
        }
        let fromFile = fileEntries(javaOptions).filter { $0.loginModule == module }
        if !fromFile.isEmpty { return fromFile }
        for name in names.dropFirst() {
            guard let entry = entry(name), entry.loginModule == module else { continue }
            consulted.insert(name)
            return [entry]
        }
        return []
    }

    private func entry(_ name: String) -> JAASEntry? {
        guard let text = properties[name] else { return nil }
        do {
            return try JAASEntry(parsing: text)
        } catch {
            problems.append((name, error.description))
            return nil
        }
    }

    private func fileEntries(_ javaOptions: String) -> [JAASEntry] {
        do throws(SecurityConfigurationError) {
            let file = try SASLLoginFile(javaOptions: javaOptions)
            var entries = try file.section("\(listener.lowercased()).KafkaServer")
            if entries == nil { entries = try file.section("KafkaServer") }
            let supported = SASLMechanism.allCases.map(Self.loginModule)
            if let other = entries?.first(where: { !supported.contains($0.loginModule) }) {
                throw SecurityConfigurationError(
                    "the login module \(other.loginModule) is not supported; use Kafka's PlainLoginModule, "
                        + "ScramLoginModule or OAuthBearerLoginModule")
            }
            return entries ?? []
        } catch {
            problems.append((SASLLoginFile.property, error.description))
            return []
        }
    }
}

/// The Java classes of Kafka whose behavior is built in. Any other class would be code that cannot run here.
enum SASLClassNames {
    static let root: String = "org.apache.kafka.common.security."
    static let unsecuredValidator: String =
        root + "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
    static let unsecuredLogin: String =
        root + "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
    static let validators: [String] = inBothPackages("OAuthBearerValidatorCallbackHandler")
    static let logins: [String] = inBothPackages("OAuthBearerLoginCallbackHandler")

    static let byProperty: [String: [String]] = [
        SecurityProperties.serverCallbackHandlerClass.name: validators + [unsecuredValidator]
            + qualified(
                "plain.internals.PlainServerCallbackHandler", "scram.internals.ScramServerCallbackHandler"),
        SecurityProperties.loginCallbackHandlerClass.name: logins + [unsecuredLogin],
        SecurityProperties.clientCallbackHandlerClass.name: qualified(
            "authenticator.SaslClientCallbackHandler",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler"),
        SecurityProperties.loginClass.name: qualified(
            "authenticator.DefaultLogin", "oauthbearer.internals.OAuthBearerRefreshingLogin"),
        SecurityProperties.jwtRetrieverClass.name: qualified(
            "oauthbearer.DefaultJwtRetriever", "oauthbearer.ClientCredentialsJwtRetriever",
            "oauthbearer.FileJwtRetriever"),
        SecurityProperties.jwtValidatorClass.name: qualified(
            "oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"),
    ]

    private static func qualified(_ names: String...) -> [String] { names.map { root + $0 } }

    /// Kafka 3 had these classes in the package `secured` too.
    private static func inBothPackages(_ name: String) -> [String] {
        qualified("oauthbearer.\(name)", "oauthbearer.secured.\(name)")
    }
}
