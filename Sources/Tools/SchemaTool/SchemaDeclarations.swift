import ArgumentParser
import Client
import ClientRuntime
package import CommandSupport
import JSONValues
import SchemaClient
import Schemas
import Vocabulary

/// The section `schemas` of an application's file. A subject's entries are its versions, oldest first.
package struct SchemaDeclarations {
    private struct Schema {
        let entry: Declaration
        let subject: String
        let source: SchemaSource
        /// The members of a registration besides the source.
        let contract: JSON
        /// The number by which references in the file name it. The registry may give it another.
        let version: Int32?

        var label: [ExactText]? { version.map { [subject.exact, "\($0)".exact] } }

        func label(of reference: SchemaReference) -> [ExactText] {
            [reference.qualifiedSubject(from: subject).exact, "\(reference.version)".exact]
        }

        func body(_ numbers: [[ExactText]: Int32]) -> JSON {
            let references: [SchemaReference] = source.references.map {
                SchemaReference(
                    name: $0.name, subject: $0.subject, version: numbers[label(of: $0)] ?? $0.version)
            }
            return SchemaSource(source.format, source.text, references: references).json.adding(contract)
        }
    }

    /// Keys with JSON text, and the registry's names for them.
    private static let contractKeys: [(key: String, member: String)] = [
        ("metadata", "metadata"), ("rules", "ruleSet"),
    ]

    private let schemas: [Schema]
    private var levels: [ExactText: String] = [:]

    package init(_ file: Declaration) throws {
        let keys: [String] =
            ["subject", "file", "schema", "format", "reference", "version", "compatibility"]
            + Self.contractKeys.map(\.key)
        schemas = try file.items("schemas", keys: keys).map(Self.schema)
        for schema in schemas {
            guard
                let level = try schema.entry.parse(as: SchemaConfigure.self, options: ["compatibility"])
                    .compatibility
            else { continue }
            guard level != "DEFAULT" else {
                throw schema.entry.problem("name a level, or leave out compatibility")
            }
            guard levels.updateValue(level, forKey: schema.subject.exact) ?? level == level else {
                throw schema.entry.problem("an earlier entry gives \(schema.subject) another compatibility")
            }
        }
    }

    private static func schema(_ entry: Declaration) throws -> Schema {
        let input: SchemaFileOptions = try entry.parse(
            as: SchemaFileOptions.self, options: ["format", "reference"])
        let source: SchemaSource
        switch (try entry.path("file"), try entry.text("schema"), input.chosenFormat) {
        case (let path?, nil, _):
            do { source = try input.read(path) } catch is ValidationError {
                throw entry.problem(
                    "the name '\(path)' does not tell the format; add 'format: avro', protobuf or json")
            }
        case (nil, let text?, let format?): source = SchemaSource(format, text, references: input.reference)
        default: throw entry.problem("this entry needs either the key file, or schema and format")
        }
        let contract: [(String, JSON)] = try contractKeys.compactMap { key, member in
            guard let text = try entry.text(key) else { return nil }
            guard let json = try? JSON.parse(Array(text.utf8)) else {
                throw entry.problem("\(key) must be JSON")
            }
            return (member, json)
        }
        let version: Int32? = try entry.text("version").map {
            guard let number = Int32($0) else { throw entry.problem("version must be a number") }
            return number
        }
        return Schema(
            entry: entry, subject: try entry.required("subject"), source: source, contract: .object(contract),
            version: version)
    }

    package func plan(_ plan: inout Plan, _ connection: ConnectionOptions) throws {
        if schemas.isEmpty { return }
        try withRegistry(connection) { registry in
            var remaining: [ExactText: Int] = schemas.reduce(into: [:]) {
                $0[$1.subject.exact, default: 0] += 1
            }
            // The registry cannot check a schema against changes that are only planned.
            var (changing, seen): (Set<ExactText>, Set<ExactText>) = ([], [])
            var (numbers, planned): ([[ExactText]: Int32], Set<[ExactText]>) = ([:], [])
            // These get their level after their versions, whose history may have been written under other levels.
            var (unchecked, suspended): ([ExactText: String], [ExactText: String]) = ([:], [:])
            func setLevel(_ level: String, of subject: String) throws {
                try registry.send("PUT", ["config", subject], body: ["compatibility": .string(level)])
            }
            for schema in schemas {
                let subject: String = schema.subject
                /// A failure leaves no subject unchecked. After a kill, the level NONE lets the next run go on.
                func add(_ line: String, _ perform: @escaping () throws -> Void) {
                    plan.add([line]) {
                        do { try perform() } catch {
                            for (other, level) in suspended { try setLevel(level, of: other.text) }
                            throw schema.entry.problem("\(subject): \(error)")
                        }
                    }
                }
                if let level = levels[subject.exact], seen.insert(subject.exact).inserted {
                    let isNew: Bool = try Self.ifFound { try registry.versions(of: subject) } == nil
                    let old: String = try registry.compatibility(of: subject)
                    let line: String = "subject \(subject): compatibility from \(old) to \(level)"
                    if remaining[subject.exact] != 1, isNew || old == "NONE" && level != old {
                        unchecked[subject.exact] = line
                    } else if old != level {
                        changing.insert(subject.exact)
                        add(line) { try setLevel(level, of: subject) }
                    }
                    // A level can be chosen before the subject's first version.
                    if !Self.checks(of: level).isSuperset(of: Self.checks(of: old)),
                        try !isNew || Self.ifFound({ try registry.send("GET", ["config", subject]) }) != nil
                    {
                        plan.requireConfirmation(schema.entry, "\(line) allows schemas that are refused now")
                    }
                }
                remaining[subject.exact, default: 0] -= 1
                defer {
                    if remaining[subject.exact] == 0, let line = unchecked[subject.exact],
                        let level = levels[subject.exact]
                    {
                        add(line) {
                            try setLevel(level, of: subject)
                            suspended[subject.exact] = nil
                        }
                    }
                }
                if !schema.source.references.contains(where: { planned.contains(schema.label(of: $0)) }) {
                    if let found = try Self.ifFound({
                        try registry.send("POST", ["subjects", subject], body: schema.body(numbers))
                    }) {
                        if let label = schema.label {
                            numbers[label] = found["version"]?.integer.map { Int32(clamping: $0) }
                        }
                        if remaining[subject.exact] == 0, let version = found["version"]?.integer,
                            let latest = try registry.versions(of: subject).last, latest > version
                        {
                            complain(
                                "warning: \(schema.entry.place): this is version \(version) of \(subject), and version \(latest) "
                                    + "stays the latest; 'needletail schema delete' removes one")
                        }
                        continue
                    }
                    if !schema.source.references.contains(where: {
                        changing.contains(schema.label(of: $0)[0])
                    }),
                        let problem = try Self.problem(
                            of: schema.body(numbers), in: subject, isFinal: !changing.contains(subject.exact),
                            registry)
                    {
                        plan.refuse(schema.entry, problem)
                    }
                }
                if try registry.settings(of: subject).mode.hasPrefix("READONLY") {
                    plan.refuse(schema.entry, "subject \(subject) is read-only")
                }
                changing.insert(subject.exact)
                if let label = schema.label { planned.insert(label) }
                add("register a version of \(subject)") {
                    if unchecked[subject.exact] != nil {
                        suspended[subject.exact] = levels[subject.exact]
                        try setLevel("NONE", of: subject)
                    }
                    let response: JSON = try registry.send(
                        "POST", ["subjects", subject, "versions"], body: schema.body(numbers))
                    if let label = schema.label {
                        numbers[label] = response["version"]?.integer.map { Int32(clamping: $0) }
                    }
                }
            }
        }
    }

    private static func checks(of level: String) -> Set<Substring> {
        Set(level.split(separator: "_").flatMap { $0 == "FULL" ? ["BACKWARD", "FORWARD"] : [$0] })
            .subtracting(["NONE"])
    }

    /// An invalid schema is not found either.
    private static func ifFound<Value>(_ request: () throws -> Value) throws -> Value? {
        do { return try request() } catch let failure as RegistryFailure
            where failure.status == 404 || failure.status == 422
        {
            return nil
        }
    }

    /// - Parameter isFinal: nothing else changes the subject before. Otherwise the schema need only be valid.
    private static func problem(of body: JSON, in subject: String, isFinal: Bool, _ registry: RegistryClient)
        throws -> String?
    {
        let path: [String] = ["compatibility", "subjects", subject, "versions"]
        do {
            if try registry.send("POST", path, body: body)["is_compatible"]?.isTrue == true || !isFinal {
                return nil
            }
        } catch let failure as RegistryFailure where failure.status == 422 {
            return "\(subject): \(failure)"
        }
        let reasons: [JSON] =
            try registry.send("POST", path, ["verbose": "true"], body: body)["messages"]?.items ?? []
        return "the schema is incompatible with \(subject): \(reasons.first?.string ?? "")"
    }

    /// Every version, after those that it refers to. Empty without a registry.
    package static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        try withRegistry(connection) { registry in
            var (nodes, remaining): ([YAMLNode], [ExactText: [Int32]]) = ([], [:])
            func add(_ subject: String, upTo last: Int32) throws {
                var level: String?
                if remaining[subject.exact] == nil {
                    remaining[subject.exact] = try registry.versions(of: subject)
                    level = try registry.compatibility(of: subject)
                }
                while let version = remaining[subject.exact]?.first, version <= last {
                    remaining[subject.exact]?.removeFirst()
                    let schema: RegisteredSchema = try registry.schema(of: subject, version: version)
                    let references: [SchemaReference] = schema.source.references
                    for reference in references {
                        try add(reference.qualifiedSubject(from: subject), upTo: reference.version)
                    }
                    let entries: [(String, YAMLNode?)] = [
                        ("subject", YAMLNode(subject)), ("version", YAMLNode(version)),
                        ("compatibility", level.take().map { YAMLNode($0) }),
                        ("format", YAMLNode(schema.source.format.rawValue.lowercased())),
                        (
                            "reference",
                            YAMLNode(
                                .list(references.map { YAMLNode("\($0.name)=\($0.subject):\($0.version)") }))
                        ),
                        ("schema", YAMLNode(schema.source.text)),
                    ]
                    let contract: [(String, YAMLNode?)] = contractKeys.map { key, member in
                        (key, schema.json[member].flatMap { $0.members.isEmpty ? nil : YAMLNode($0) })
                    }
                    nodes.append(YAMLNode(entries: entries + contract))
                }
            }
            let subjects: [String]
            do { subjects = try registry.subjects() } catch let failure as RegistryFailure where failure.isOff
            {
                return []
            } catch ClientError.unsupported { return [] }
            for subject in subjects { try add(subject, upTo: .max) }
            return nodes
        }
    }
}
