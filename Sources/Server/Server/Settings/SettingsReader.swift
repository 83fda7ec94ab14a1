import Assembly
import Configuration
import Metadata

/// Reads typed values and gathers what is wrong with them.
struct SettingsReader: SettingSource {
    private let properties: Properties
    private(set) var problems: [SettingsProblem]
    private var bad: Set<String> = []

    init(_ properties: Properties) {
        self.properties = properties
        problems = properties.problems
    }

    mutating func add(_ name: String, _ message: String) {
        problems.append(
            SettingsProblem(
                place: properties.property(name)?.place ?? "default", message: "\(name): \(message)"))
    }

    /// Every property against the catalogue: unknown names, and values of a wrong type or out of range.
    mutating func checkAll() {
        var secret: String?
        for property in properties.properties {
            do throws(ConfigError) {
                guard let definition = ConfigCatalogue.broker[property.name] else {
                    problems.append(
                        SettingsProblem(place: property.place, message: Self.unknown(property.name, after: secret)))
                    continue
                }
                secret = definition.type == .password ? property.name : nil
                // Later checks quote the value.
                if secret == nil, Self.secretNames.contains(where: { property.value.contains($0) }) {
                    bad.insert(property.name)
                    add(property.name, "the value runs into the next property; remove the backslash at the end of the line")
                    continue
                }
                try definition.validate(property.value)
            } catch {
                bad.insert(property.name)
                problems.append(SettingsProblem(place: property.place, message: Self.invalid(property, error)))
            }
        }
    }

    private static let secretNames = ConfigCatalogue.broker.names.filter { ConfigCatalogue.broker[$0]?.type == .password }

    private static func invalid(_ property: Properties.Property, _ error: ConfigError) -> String {
        if property.value.drop(while: { $0 != " " && $0 != "\t" }).contains("#") {
            return "invalid value for '\(property.name)'; a comment needs its own line"
        }
        return error.message + (Properties.isQuoted(property.value) ? "; remove the quotation marks" : "")
    }

    func hasProperty(_ name: String) -> Bool { properties[name] != nil }

    /// The value in force: the operator's, or the default. Nil also where the operator's is bad.
    func text(_ name: String) -> String? {
        if bad.contains(name) { return ConfigCatalogue.broker[name]?.defaultValue }
        return properties[name] ?? ConfigCatalogue.broker[name]?.defaultValue
    }

    /// Not trimmed like other numbers: an id next to a no-break space is recorded as 0 in existing log directories.
    mutating func nodeID() -> Int32 {
        let name = properties["node.id"] == nil && properties["broker.id"] != nil ? "broker.id" : "node.id"
        if bad.contains(name) { return 0 }
        guard let id = Int32(text(name) ?? "") else {
            add(
                name,
                "remove the invisible character next to the number; "
                    + "if the log directories are already formatted, use the node.id in their meta.properties")
            return 0
        }
        if id < 0 { add(name, "ids are not generated; set node.id to 0 or higher") }
        return max(id, 0)
    }

    func text(of definition: ConfigDefinition) -> String? { text(definition.name) }
    func list(_ name: String) -> [String] { ConfigDefinition.list(text(name) ?? "") }

    mutating func listeners(_ name: String) -> [Listener]? {
        guard let text = text(name), !text.isEmpty else { return nil }
        do { return try Listener.list(text) } catch {
            add(name, error.message)
            return nil
        }
    }

    /// `host:port`, or nothing.
    mutating func address(_ name: String) -> Listener? {
        guard let text = text(name), !text.isEmpty else { return nil }
        if let listener = Listener("HTTP://\(text)") { return listener }
        add(name, "'\(text)' is not host:port, like 127.0.0.1:8080")
        return nil
    }

    /// `host:port,host:port`, or nothing.
    mutating func addresses(_ name: String, listener: String, like example: String) -> [Listener] {
        if bad.contains(name) { return [] }
        return list(name).compactMap { item in
            if let found = Listener("\(listener)://\(item)") { return found }
            add(name, "'\(item)' is not host:port, like \(example)")
            return nil
        }
    }

    /// `a:1,b:2`
    func pairs(_ name: String) -> [String: String] {
        var found: [String: String] = [:]
        for item in list(name) {
            guard let colon = item.lastIndex(of: ":") else { continue }
            found[ConfigDefinition.trimmed(String(item[..<colon])).uppercased()] =
                ConfigDefinition.trimmed(String(item[item.index(after: colon)...])).uppercased()
        }
        return found
    }

    mutating func counts(_ name: String) -> [String: Int] {
        var found: [String: Int] = [:]
        for item in list(name) {
            guard let colon = item.lastIndex(of: ":"), let count = Int(item[item.index(after: colon)...]),
                count >= 0
            else {
                add(name, "'\(item)' is not address:count, like 10.0.0.7:100")
                continue
            }
            found[String(item[..<colon])] = count
        }
        return found
    }

    // MARK: - Suggestions

    /// - Parameter secret: the last known property, if it holds a secret. `name` may then be a line of its value.
    static func unknown(_ name: String, after secret: String?) -> String {
        let shown = Properties.withoutValue(name)
        if shown != name { return "expected '=' after '\(shown)'" }
        if let topic = ConfigCatalogue.topic[name] {
            let broker = topic.brokerSynonym.map { "; to change the default for all topics, set '\($0)'" } ?? ""
            return "'\(name)' is a topic config, not a broker property\(broker)"
        }
        let near = nearestName(to: name)
        if near == nil, let secret {
            return "unknown property; remove it, or end the previous line with a backslash if it is part of '\(secret)'"
        }
        return "unknown property '\(name)'" + (near.map { "; did you mean '\($0)'?" } ?? "")
    }

    /// The property that `name` may be a misspelling of.
    static func nearestName(to name: String) -> String? { ConfigCatalogue.broker.nearestName(to: name) }
}
