import ArgumentParser
import Client
package import CommandSupport
import JSONValues
import SchemaClient
import Schemas
import Vocabulary

/// The section `schemas` of an application's file. A subject's entries are its versions, oldest first.
package struct SchemaDeclarations {
    private let schemas: [(entry: Declaration, subject: String, source: SchemaSource, compatibility: String?)]

    package init(_ file: Declaration) throws {
        var levels: [ExactText: String] = [:]
        schemas = try file.items(
            "schemas", keys: ["subject", "file", "schema", "format", "reference", "compatibility"]
        ).map { entry in
            let input: SchemaFileOptions = try entry.parse(
                as: SchemaFileOptions.self, options: ["format", "reference"])
            let subject: String = try entry.required("subject")
            let source: SchemaSource
            switch (try entry.path("file"), try entry.text("schema"), input.chosenFormat) {
            case (let path?, nil, _):
                do { source = try input.read(path) } catch is ValidationError {
                    throw entry.problem(
                        "the name '\(path)' does not tell the format; add 'format: avro', protobuf or json")
                }
            case (nil, let text?, let format?):
                source = SchemaSource(format, text, references: input.reference)
            default: throw entry.problem("this entry needs either the key file, or schema and format")
            }
            let level: String? = try entry.parse(as: SchemaConfigure.self, options: ["compatibility"])
                .compatibility
            guard level != "DEFAULT" else { throw entry.problem("name a level, or leave out compatibility") }
            guard level == nil || levels.updateValue(level ?? "", forKey: subject.exact) ?? level == level
            else {
                throw entry.problem("an earlier entry gives \(subject) another compatibility")
            }
            return (entry, subject, source, level)
        }
    }

    package func plan(_ plan: inout Plan, _ connection: ConnectionOptions) throws {
        if schemas.isEmpty { return }
        try withRegistry(connection) { registry in
            // The registry cannot check a schema against changes that are only planned.
            var (changing, configured): (Set<ExactText>, Set<ExactText>) = ([], [])
            for (entry, subject, source, level) in schemas {
                func send(_ method: String, _ path: [String], _ body: JSON) throws {
                    do { try registry.send(method, path, body: body) } catch {
                        throw entry.problem("\(subject): \(error)")
                    }
                }
                if let level, configured.insert(subject.exact).inserted,
                    try Self.compatibility(of: subject, registry) != level
                {
                    changing.insert(subject.exact)
                    plan.add(["subject \(subject): compatibility \(level)"]) {
                        try send("PUT", ["config", subject], ["compatibility": .string(level)])
                    }
                }
                let awaitsReference: Bool = source.references.contains {
                    changing.contains($0.qualifiedSubject(from: subject).exact)
                }
                do {
                    try registry.send("POST", ["subjects", subject], body: source.json)
                    continue
                } catch let failure as RegistryFailure where failure.status == 404 || failure.status == 422 {}
                if !awaitsReference,
                    let problem = try Self.problem(
                        of: source, in: subject, isFinal: !changing.contains(subject.exact), registry)
                {
                    plan.refuse(entry, problem)
                }
                changing.insert(subject.exact)
                plan.add(["register a version of \(subject)"]) {
                    try send("POST", ["subjects", subject, "versions"], source.json)
                }
            }
        }
    }

    /// - Parameter isFinal: nothing else changes the subject before. Otherwise the schema need only be valid.
    private static func problem(
        of source: SchemaSource, in subject: String, isFinal: Bool, _ registry: RegistryClient
    ) throws -> String? {
        let path: [String] = ["compatibility", "subjects", subject, "versions"]
        do {
            if try registry.send("POST", path, body: source.json)["is_compatible"]?.isTrue == true || !isFinal
            {
                return nil
            }
        } catch let failure as RegistryFailure where failure.status == 422 {
            return "\(subject): \(failure)"
        }
        let reasons: [JSON] =
            try registry.send("POST", path, ["verbose": "true"], body: source.json)["messages"]?.items ?? []
        return "the schema is incompatible with \(subject): \(reasons.first?.string ?? "")"
    }

    /// Nil unless the subject has its own.
    private static func compatibility(of subject: String, _ registry: RegistryClient) throws -> String? {
        do { return try registry.send("GET", ["config", subject])["compatibilityLevel"]?.string } catch let
            failure
            as RegistryFailure where failure.status == 404
        { return nil }
    }

    /// Every version, after those that it refers to. Empty without a registry.
    package static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        try withRegistry(connection) { registry in
            var (nodes, remaining): ([YAMLNode], [ExactText: [Int32]]) = ([], [:])
            func add(_ subject: String, upTo last: Int32) throws {
                var level: String?
                if remaining[subject.exact] == nil {
                    remaining[subject.exact] = try registry.versions(of: subject)
                    level = try compatibility(of: subject, registry)
                }
                while let version = remaining[subject.exact]?.first, version <= last {
                    remaining[subject.exact]?.removeFirst()
                    let source: SchemaSource = try registry.schema(of: subject, version: version).source
                    for reference in source.references {
                        try add(reference.qualifiedSubject(from: subject), upTo: reference.version)
                    }
                    nodes.append(
                        YAMLNode(entries: [
                            ("subject", YAMLNode(subject)),
                            ("compatibility", level.take().map { YAMLNode($0) }),
                            ("format", YAMLNode(source.format.rawValue.lowercased())),
                            (
                                "reference",
                                YAMLNode(
                                    .list(
                                        source.references.map {
                                            YAMLNode("\($0.name)=\($0.subject):\($0.version)")
                                        }))
                            ),
                            ("schema", YAMLNode(source.text)),
                        ]))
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
