import JSONValues
import Vocabulary

/// A schema's metadata and rules. The registry stores them; serializers run the rules.
struct DataContract: Sendable {
    private static let ruleLists: [String] = ["migrationRules", "domainRules", "encodingRules"]
    private static let ruleFields: [String] = [
        "name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure", "disabled",
    ]
    /// The first of each is the default.
    private static let ruleChoices: [String: [String]] = [
        "kind": ["TRANSFORM", "CONDITION"],
        "mode": ["WRITEREAD", "WRITE", "READ", "UPGRADE", "DOWNGRADE", "UPDOWN"],
    ]
    private static let versionProperty: String = "confluent:version"

    private var metadata: JSON?
    private var ruleSet: JSON?

    init(_ json: JSON) {
        (metadata, ruleSet) = (json.given("metadata"), json.given("ruleSet").map(Self.withDefaults))
    }

    private static func withDefaults(_ ruleSet: JSON) -> JSON {
        func completed(_ rule: JSON) -> JSON {
            rule.overridden(
                by: .object(["kind", "mode"].map { ($0, rule.given($0) ?? .of(ruleChoices[$0]?.first)) }))
        }
        guard ruleSet.isObject else { return ruleSet }
        return .object(
            ruleSet.members.map { name, value in
                (name, value.array.map { .array($0.map(completed)) } ?? value)
            })
    }

    var members: [(String, JSON)] {
        (metadata.map { [("metadata", $0)] } ?? []) + (ruleSet.map { [("ruleSet", $0)] } ?? [])
    }

    /// Whether a client that decodes it into typed fields can do so.
    var isWellFormed: Bool {
        func isTexts(_ list: JSON) -> Bool { list.array?.allSatisfy { $0.string != nil } == true }
        func isMap(_ map: JSON?, _ isValid: (JSON) -> Bool) -> Bool {
            map.map { $0.isObject && $0.members.allSatisfy { isValid($0.1) } } ?? true
        }
        func isRule(_ rule: JSON) -> Bool {
            rule.given("name") != nil
                && Self.ruleFields.allSatisfy { name in
                    guard let value = rule.given(name) else { return true }
                    return switch name {
                    case "tags": isTexts(value)
                    case "params": isMap(value) { $0.string != nil }
                    case "disabled": value == .bool(value.isTrue)
                    default: value.string.map { Self.ruleChoices[name]?.contains($0) ?? true } ?? false
                    }
                }
        }
        let lists = Self.ruleLists.compactMap { ruleSet?.given($0) }
        return members.allSatisfy(\.1.isObject) && isMap(metadata?.given("tags"), isTexts)
            && isMap(metadata?.given("properties")) { $0.string != nil }
            && metadata?.given("sensitive").map(isTexts) != false
            && lists.allSatisfy { $0.array?.allSatisfy(isRule) == true }
    }

    func property(_ name: String) -> ExactText? { metadata?["properties"]?[name]?.string?.exact }

    /// Its part of the GUID's input.
    var hashedText: String {
        var text = ""
        if let metadata {
            text +=
                "\u{1}" + ["tags", "properties", "sensitive"].map { Self.flattened(metadata[$0]) }.joined()
        }
        guard let ruleSet else { return text }
        let rules = Self.ruleLists.flatMap { ruleSet[$0]?.items ?? [] }
        return text + "\u{1}"
            + rules.flatMap { rule in Self.ruleFields.map { Self.flattened(rule[$0]) } }.joined()
            + Self.flattened(ruleSet["enableAt"])
    }

    /// Equal, except that a contract without a version matches any version, and the stored one need not name its own.
    func matches(_ entry: SubjectVersion) -> Bool {
        var stored = entry.schema.contract
        if isNumbered, !stored.isNumbered { stored = stored.numbered("\(entry.version)") }
        guard property(Self.versionProperty) == nil, let version = stored.property(Self.versionProperty)
        else {
            return hashedText.exact == stored.hashedText.exact
        }
        return numbered(version.text).hashedText.exact == stored.hashedText.exact
    }

    /// What is not given comes from the previous version. The subject's defaults and overrides are merged in.
    func completed(after previous: DataContract?, config: JSON) -> DataContract {
        var result = self
        result.metadata = Self.merged([
            config.given("defaultMetadata"), metadata ?? previous?.metadata, config.given("overrideMetadata"),
        ])
        result.ruleSet = Self.merged([
            config.given("defaultRuleSet"), ruleSet ?? previous?.ruleSet, config.given("overrideRuleSet"),
        ]).map(Self.withDefaults)
        return result
    }

    /// Serializers transform the serialized bytes, usually to encrypt them.
    var encodesPayload: Bool {
        ruleSet?["encodingRules"]?.items.contains { $0["kind"]?.string == "TRANSFORM" } == true
    }

    var unenforced: [String] { encodesPayload ? ["the payload, which encoding rules transform"] : [] }

    var isNumbered: Bool { property(Self.versionProperty) != nil }

    func numbered(_ version: String) -> DataContract {
        var result = self
        result.metadata = Self.merged([metadata, ["properties": [Self.versionProperty: .string(version)]]])
        return result
    }

    /// Later layers win: in maps by key, and in lists by the rule's name.
    private static func merged(_ layers: [JSON?]) -> JSON? {
        let layers = layers.compactMap { $0 }
        guard layers.count > 1 else { return layers.first }
        func key(_ item: JSON) -> ExactText? { (item["name"] ?? item).string?.exact }
        return .object(
            (["tags", "properties", "sensitive", "enableAt"] + ruleLists).compactMap { name in
                let values = layers.compactMap { $0.given(name) }
                guard let first = values.first else { return nil }
                return (
                    name,
                    values.dropFirst().reduce(first) { old, new in
                        guard let items = new.array else {
                            return new.isObject ? old.overridden(by: new) : new
                        }
                        let keys = Set(items.map(key))
                        return .array(old.items.filter { !keys.contains(key($0)) } + items)
                    }
                )
            })
    }

    /// Sets and maps are in Java's order of strings.
    private static func flattened(_ value: JSON?) -> String {
        func precedes(_ a: String, _ b: String) -> Bool { a.utf16.lexicographicallyPrecedes(b.utf16) }
        switch value {
        case .string(let text)?: return text
        case .bool(true)?: return "\u{1}"
        case .array(let items)?:
            return Set(items.compactMap(\.string?.exact)).map(\.text).sorted(by: precedes).joined()
        case .object(let members)?:
            return members.sorted { precedes($0.0, $1.0) }.map { $0 + flattened($1) }.joined()
        default: return ""
        }
    }
}
