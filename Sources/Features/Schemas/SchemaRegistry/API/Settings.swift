import HashTreeCollections
import JSONValues
import Vocabulary

/// The config and mode of a subject or context.
struct Settings {
    private static let levels: [String] =
        ["NONE"] + ["BACKWARD", "FORWARD", "FULL"].flatMap { [$0, $0 + "_TRANSITIVE"] }
    private static let modes: [String] = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"]

    private let call: RegistryCall
    private let scope: Subject

    private var state: RegistryState { call.state }
    private var isTopLevel: Bool { scope == .defaultContext || scope == .global }

    init(_ call: RegistryCall, _ name: String?) {
        (self.call, scope) = (call, Subject(name ?? "", in: call.context))
    }

    // MARK: - Config

    func config() throws(RegistryError) -> RegistryOutcome {
        if !scope.isContext { try call.require(.describe, on: scope) }
        if isTopLevel || call.flag("defaultToGlobal") { return RegistryOutcome(state.config(of: scope)) }
        guard let ownConfig else {
            throw RegistryError(40408, "Subject '\(scope)' has no compatibility level of its own.")
        }
        return RegistryOutcome(ownConfig)
    }

    func setConfig() throws(RegistryError) -> RegistryOutcome {
        let (access, body) = (try authorize(), try call.body())
        try call.requireWritable(scope)
        var changes: [(String, JSON)] = []
        for (name, value) in body.members {
            // Null removes a setting.
            if value == .null {
                if state.configs[scope]?[name == "compatibility" ? "compatibilityLevel" : name] != nil {
                    changes.append((name, value))
                }
                continue
            }
            if let checked = try Self.checked(name, value) { changes.append((name, checked)) }
        }
        guard !changes.isEmpty || body.members.contains(where: { $0.1 == .null }) else {
            throw RegistryError(
                42203,
                "The body changes nothing. Set \"compatibility\" to one of \(Self.levels.joined(separator: ", "))."
            )
        }
        let stored = JSON.object(changes.map { ($0 == "compatibility" ? "compatibilityLevel" : $0, $1) })
        let record = RegistryRecord(
            .config(scope), named((state.configs[scope] ?? [:]).overridden(by: stored)))
        let shown = changes.map { $1.isObject ? $0 : "\($0)=\($1.string ?? $1.description)" }
        return RegistryOutcome(
            .object(changes), after: [record], access, "set \(shown.joined(separator: ", "))")
    }

    func deleteConfig() throws(RegistryError) -> RegistryOutcome {
        let access = try authorize()
        try call.requireWritable(scope)
        guard let old = isTopLevel ? state.config(of: scope) : ownConfig else { throw .noSubject(scope) }
        return RegistryOutcome(old, after: state.tombstones(.config(scope)), access, "delete the config")
    }

    private var ownConfig: JSON? {
        state.configs[scope]?.overridden(by: [
            "compatibilityLevel": state.config(of: scope)["compatibilityLevel"] ?? .null
        ])
    }

    /// Nil for an unknown member, which a newer client may send.
    private static func checked(_ name: String, _ value: JSON) throws(RegistryError) -> JSON? {
        let isValid: Bool
        switch name {
        case "compatibility":
            return .string(try choice(value, of: levels, "compatibility level", code: 42203))
        case "compatibilityPolicy":
            return .string(try choice(value, of: ["STRICT", "LENIENT"], "compatibility policy", code: 42203))
        case "validateFields" where value.isTrue: throw .notPermitted("validateFields is not supported.")
        case "alias", "aliasForDeks", "compatibilityGroup": isValid = value.string != nil
        case "normalize", "validateFields", "validateRules", "validateNewSchemas":
            isValid = value == .bool(value.isTrue)
        case "defaultMetadata", "overrideMetadata": isValid = DataContract(["metadata": value]).isWellFormed
        case "defaultRuleSet", "overrideRuleSet": isValid = DataContract(["ruleSet": value]).isWellFormed
        default: return nil
        }
        guard isValid else { throw RegistryError(422, "The value of \(name) has the wrong type.") }
        return value
    }

    // MARK: - Mode

    func mode() throws(RegistryError) -> RegistryOutcome {
        if !scope.isContext { try call.require(.describe, on: scope) }
        guard isTopLevel || call.flag("defaultToGlobal") || state.modes[scope] != nil else {
            throw RegistryError(40409, "Subject '\(scope)' has no mode of its own.")
        }
        return RegistryOutcome(["mode": .string(state.mode(of: scope))])
    }

    func setMode() throws(RegistryError) -> RegistryOutcome {
        let access = try authorize()
        let mode = try Self.choice(
            try call.body()["mode"], of: Self.modes + (scope.isContext ? ["FORWARD"] : []), "mode",
            code: 42204)
        if mode == "IMPORT" {
            // An imported id affects every subject of the context.
            try call.require(.configure, on: scope.wholeContext)
            if state.mode(of: scope) != mode, !call.flag("force"),
                state.subjects(in: scope).contains(where: { !state.versions(of: $0).isEmpty })
            {
                throw .notPermitted(
                    "Import mode needs a subject or context without schemas. To import anyway, add force=true."
                )
            }
        }
        let json: JSON = ["mode": .string(mode)]
        return RegistryOutcome(
            json, after: [RegistryRecord(.mode(scope), named(json))], access, "set mode=\(mode)")
    }

    func deleteMode() throws(RegistryError) -> RegistryOutcome {
        let access = try authorize()
        let inner =
            scope.isContext && call.flag("recursive")
            ? state.modes.keys.filter { $0 != scope && $0.hasPrefix(scope) }.sorted() : []
        guard isTopLevel || state.modes[scope] != nil || !inner.isEmpty else { throw .noSubject(scope) }
        return RegistryOutcome(
            ["mode": .string(state.mode(of: scope))],
            after: ([scope] + inner).flatMap { state.tombstones(.mode($0)) }, access, "delete the mode")
    }

    func deleteContext() throws(RegistryError) -> RegistryOutcome {
        let access = try authorize()
        guard !isTopLevel else { throw .notPermitted("The default context cannot be deleted.") }
        guard state.subjects(in: scope).isEmpty else {
            throw RegistryError(42211, "The context is not empty. Delete its subjects permanently first.")
        }
        return RegistryOutcome(nil, after: state.tombstones(.context(scope)), access, "delete the context")
    }

    private func authorize() throws(RegistryError) -> SubjectAccess {
        try call.requireValid(scope, orContext: true)
        return try call.require(.configure, on: scope)
    }

    private func named(_ value: JSON) -> JSON {
        scope == .defaultContext
            ? value : JSON.object([("subject", .string(scope.description))]).adding(value)
    }

    private static func choice(_ value: JSON?, of valid: [String], _ name: String, code: Int)
        throws(RegistryError) -> String
    {
        guard let text = value?.string?.uppercased(), valid.contains(text) else {
            throw RegistryError(code, "Invalid \(name). Use one of \(valid.joined(separator: ", ")).")
        }
        return text
    }
}
