import Assembly
import Authentication
import Configuration
import CoreProperties
import Metadata
import SecurityConfiguration
import Vocabulary

/// Reads Kafka's `sasl.*` properties. Call `server` and `login` for the listeners that use SASL, then `finish`.
struct SASLSettingsReader {
    /// Applied with the other listener settings.
    private static let readElsewhere: Set<String> = ["sasl.server.max.receive.size"]
    private static let supported: String = SASLMechanism.allCases.map(\.rawValue).joined(separator: ", ")

    private let properties: Properties
    private let javaOptions: String
    private var services: SASLServices = SASLServices()
    private var views: [SASLProperties] = []
    private var enabledMechanisms: [String: [SASLMechanism]] = [:]

    init(_ properties: Properties, javaOptions: String = SASLLoginFile.javaOptionsOfProcess) {
        self.properties = properties
        self.javaOptions = javaOptions
    }

    /// What a listener accepts from its clients.
    mutating func server(listener: String) -> SASLServerSettings {
        var settings = SASLServerSettings(mechanisms: mechanisms(of: listener))
        enabledMechanisms[listener] = settings.mechanisms
        for mechanism in settings.mechanisms {
            let view = makeView(listener, mechanism)
            let entries = view.loginEntries(javaOptions: javaOptions)
            switch mechanism {
            case .plain: settings.plainUsers = plainUsers(entries, view)
            case .oauthBearer:
                settings.jwtValidator = SASLOAuthReader(properties: view, entry: entries.first).validator(
                    &services)
            case .scramSHA256, .scramSHA512: break
            }
        }
        return settings
    }

    /// The credentials with which this broker connects to the listener of that name on other brokers.
    /// - Parameter mechanismProperty: `sasl.mechanism.inter.broker.protocol` or `sasl.mechanism.controller.protocol`.
    /// - Returns: nil if `finish` will report a problem.
    mutating func login(mechanismProperty: Setting<String>, listener: String) -> SASLLogin? {
        let listenerView = makeView(listener, nil)
        let name = listenerView[mechanismProperty]
        guard let mechanism = SASLMechanism(rawValue: name) else {
            report(unsupported: name, mechanismProperty, listenerView)
            return nil
        }
        if enabledMechanisms[listener]?.contains(mechanism) == false {
            listenerView.report(
                mechanismProperty,
                "\(name) is not in sasl.enabled.mechanisms of listener \(listener); add it there")
        }
        let view = makeView(listener, mechanism)
        let entry = view.loginEntries(javaOptions: javaOptions).first
        if mechanism == .oauthBearer {
            return SASLOAuthReader(properties: view, entry: entry).login(&services)
        }
        guard let options = entry?.options, let user = options["username"], let password = options["password"]
        else {
            if view.problems.isEmpty {
                view.report(
                    SecurityProperties.jaasConfig,
                    "brokers log in to listener \(listener) with \(name); set it to "
                        + "\(SASLProperties.loginModule(of: mechanism)) required username=\"...\" password=\"...\";"
                )
            }
            return nil
        }
        return SASLLogin(
            mechanism, user: user, password: password,
            isDelegationToken: options["tokenauth"]?.lowercased() == "true")
    }

    /// Reports the problems, and checks the properties that no listener has read.
    mutating func finish(reader: inout SettingsReader) -> SASLServices {
        var reported: Set<[String]> = []
        for (name, message) in views.flatMap(\.problems) where reported.insert([name, message]).inserted {
            reader.add(name, message)
        }
        let consulted = Set(views.flatMap(\.consulted))
        var unused: [String] = []
        for property in properties.properties {
            guard let definition = ConfigCatalogue.broker[property.name], definition.name.hasPrefix("sasl.")
            else {
                continue
            }
            // A broker without SASL keeps starting with lines that are left over.
            if !views.isEmpty, let problem = problem(with: property, definition.name, reader) {
                reader.add(property.name, problem)
            }
            let isApplied =
                consulted.contains(property.name)
                || !views.isEmpty
                    && (Self.readElsewhere.contains(definition.name) || definition.type == .class)
            if !isApplied && definition.effect == .now { unused.append(property.name) }
        }
        if !unused.isEmpty {
            let message = "These SASL properties have no effect, because no listener or login uses them."
            services.warnings.append((message, "properties", unused.joined(separator: ",")))
        }
        if let reason = reader.ignoredZooKeeperLoginProblem(javaOptions: javaOptions) {
            services.warnings.append(("The ZooKeeper port does not offer SASL.", "reason", reason))
        }
        return services
    }

    private mutating func makeView(_ listener: String, _ mechanism: SASLMechanism?) -> SASLProperties {
        views.append(SASLProperties(properties, listener: listener, mechanism: mechanism))
        return views[views.count - 1]
    }

    private mutating func mechanisms(of listener: String) -> [SASLMechanism] {
        let view = makeView(listener, nil)
        let setting = SecurityProperties.enabledMechanisms
        var mechanisms: [SASLMechanism] = []
        for name in view[setting] {
            guard let mechanism = SASLMechanism(rawValue: name) else {
                report(unsupported: name, setting, view)
                continue
            }
            if !mechanisms.contains(mechanism) { mechanisms.append(mechanism) }
        }
        if view[setting].isEmpty { view.report(setting, "list at least one of \(Self.supported)") }
        return mechanisms
    }

    private func report(unsupported name: String, _ property: any AnySetting, _ view: SASLProperties) {
        let what = view.text(of: property.definition) == nil ? "the default, \(name)," : "'\(name)'"
        view.report(
            property, "\(what) is not supported on listener \(view.listener); choose from \(Self.supported)")
    }

    private mutating func plainUsers(_ entries: [JAASEntry], _ view: SASLProperties) -> [ExactText: String] {
        var users: [ExactText: String] = [:]
        for entry in entries { users.merge(entry.options(prefixed: "user_")) { first, _ in first } }
        if entries.isEmpty && view.problems.isEmpty {
            view.report(
                SecurityProperties.jaasConfig,
                "PLAIN needs users; set it to \(SASLProperties.loginModule(of: .plain)) required user_NAME=\"PASSWORD\";"
            )
        } else if users.isEmpty {
            let message =
                "PLAIN has no user_NAME option in its JAAS configuration, so it refuses every client."
            services.warnings.append((message, "listener", view.listener))
        }
        return users
    }

    /// A custom class, or a prefix that names no listener or mechanism.
    private func problem(with property: Properties.Property, _ name: String, _ reader: SettingsReader)
        -> String?
    {
        let value = String(ConfigDefinition.trimmed(property.value))
        if let standard = SASLClassNames.byProperty[name], !value.isEmpty, !standard.contains(value) {
            return
                "the Java class \(value) cannot run here; only Kafka's own classes are built in, such as \(standard[0])"
        }
        let prefix = property.name.dropLast(name.count).split(separator: ".").dropFirst(2).map(String.init)
        guard let listener = prefix.first else { return nil }
        let known =
            reader.pairs(NetworkProperties.listenerSecurityProtocolMap.name).keys
            + reader[QuorumProperties.controllerListenerNames]
        if !known.contains(where: { $0.lowercased() == listener }) {
            return "'\(listener)' is not the lowercase name of a listener in listener.security.protocol.map"
        }
        let mechanisms = SASLMechanism.allCases.map { $0.rawValue.lowercased() } + ["gssapi"]
        if prefix.count > 1, !mechanisms.contains(prefix[1]) {
            return
                "'\(prefix[1])' is not the lowercase name of a mechanism; choose from \(Self.supported.lowercased())"
        }
        return nil
    }
}
