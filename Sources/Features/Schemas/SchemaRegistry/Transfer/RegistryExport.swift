import HashTreeCollections
package import JSONValues
package import SchemaModel
package import Schemas
package import Vocabulary

/// Selects the schemas that a topic's records need when they move to another registry.
package struct RegistryExport {
    /// A version of a subject, or its config.
    package struct Version {
        package let name: String
        /// Set for a config.
        package var configuredSubject: String?
        /// The highest id of its context.
        package let maxID: Int32
        package let isInDefaultContext: Bool
        /// Its consumers already have to name its context.
        package var isShadowed: Bool = false
        /// It must keep its number.
        package let isReferenced: Bool
        /// For `VersionImport`.
        package let body: JSON

        package var key: ExactText { "\(body["id"] ?? .null) \(isReferenced) \(name)".exact }
    }

    private let state: RegistryState
    private var byTopic: [String: [Subject]] = [:]

    package init(_ state: RegistryState) {
        let subjects = state.subjects(in: .global)
        self.state = state
        for subject in Set(subjects).union(state.configs.keys) {
            for topic in subject.topics {
                byTopic[topic, default: []].append(contentsOf: [subject, state.resolvingAlias(subject)])
            }
        }
    }

    package var isEmpty: Bool { state.schemaCount == 0 }

    /// Binary data can look like a tag.
    package func knows(_ tag: SchemaTag) -> Bool { !uses(of: tag).isEmpty }

    /// What a tag can mean. Nil for a schema that cannot be parsed, or whose rules may transform the payload.
    package func readers(of tag: SchemaTag, _ cache: ParseCache) -> [(any ParsedSchema)?] {
        uses(of: tag).compactMap { state[$0]?.schema }.map {
            $0.encodesPayload ? nil : try? cache.parsed($0, in: state)
        }
    }

    /// The subjects that are named after the topic or have one of the tags, each after its references.
    package func versions(of topic: String, tags: Set<SchemaTag> = []) -> [Version] {
        let named = Set(byTopic[topic] ?? [])
        let others = tags.map { uses(of: $0).map(\.subject) }.filter { named.isDisjoint(with: $0) }.joined()
        let subjects = named.union(others)
        return subjects.sorted().compactMap(config) + versions(of: subjects)
    }

    package var allVersions: [Version] { versions(of: Set(state.subjects(in: .global))) }

    private func config(of subject: Subject) -> Version? {
        let members = (state.configs[subject]?.members ?? []).filter { $0.0 != "validateFields" }
        if members.isEmpty { return nil }
        return Version(
            name: "the config of subject '\(subject)'", configuredSubject: subject.description, maxID: 0,
            isInDefaultContext: true, isReferenced: false,
            body: .object(members.map { ($0 == "compatibilityLevel" ? "compatibility" : $0, $1) }))
    }

    private func versions(of subjects: Set<Subject>) -> [Version] {
        var (keys, seen, referenced) = ([VersionKey](), Set<VersionKey>(), Set<VersionKey>())
        var open = subjects.sorted().flatMap { subject in
            state.versions(of: subject, deleted: true).map {
                (key: VersionKey(subject: subject, version: $0.version), isDone: false)
            }
        }
        open.reverse()
        while let (key, isDone) = open.popLast() {
            if isDone { keys.append(key) }
            guard let entry = state[key], seen.insert(key).inserted else { continue }
            let targets = entry.schema.references.map { $0.target(from: key.subject.context) }
            referenced.formUnion(targets)
            open += [(key, true)] + targets.map { ($0, false) }
        }
        return keys.compactMap { key in
            state[key].map {
                Version(
                    name: "version \($0.version) of subject '\(key.subject)'",
                    maxID: state.highestID(in: key.subject.context),
                    isInDefaultContext: key.subject.isInDefaultContext,
                    isShadowed: state.subject(shadowing: $0.id, of: key.subject) != nil,
                    isReferenced: referenced.contains(key), body: RegistryRecord.value($0, of: key.subject))
            }
        }
    }

    private func uses(of tag: SchemaTag) -> [VersionKey] {
        switch tag {
        case .guid(let guid): state.ids(of: guid).flatMap(state.uses)
        case .id(let number): state.contexts.flatMap { state.uses(of: SchemaID(context: $0, number: number)) }
        }
    }
}
