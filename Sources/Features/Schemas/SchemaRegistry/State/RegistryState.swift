import HashTreeCollections
import JSONValues
package import Schemas
import TreeUpdates
package import Vocabulary

/// What the records of `_schemas` amount to. A copy takes constant time.
package struct RegistryState: Sendable {
    /// Ascending, and never empty.
    private var subjects: TreeDictionary<Subject, [SubjectVersion]> = .init()
    private var ids: TreeDictionary<SchemaID, [VersionKey]> = .init()
    private var guids: TreeDictionary<SchemaGUID, [SchemaID]> = .init()
    private var referrers: TreeDictionary<VersionKey, [VersionKey]> = .init()
    private var highestIDs: TreeDictionary<ExactText, Int32> = .init()
    /// Keys as other registries have written them. Each needs its own tombstone.
    private var spellings: TreeDictionary<RegistryRecord.Key, [[UInt8]]> = .init()
    /// Ignored records, which must not take effect when compaction removes an earlier one.
    private var conflicts: TreeDictionary<VersionKey, (id: Int32?, record: RegistryRecord)> = .init()
    private(set) var deletedGUIDs: TreeDictionary<SchemaID, SchemaGUID> = .init()
    private(set) var configs: TreeDictionary<Subject, JSON> = .init()
    private(set) var modes: TreeDictionary<Subject, String> = .init()
    private(set) var contexts: TreeSet<ExactText> = ["."]
    /// The promotions and restores that have their `IDGap`.
    private(set) var takeovers: TreeSet<ExactText> = []

    package init() {}

    package var schemaCount: Int { ids.count }
    package var subjectCount: Int { subjects.count }

    // MARK: - Queries

    func subjects(withPrefix prefix: Subject) -> [Subject] {
        subjects.keys.filter { $0.hasPrefix(prefix) }.sorted()
    }

    /// The subject itself, or those of a context.
    func subjects(in scope: Subject) -> [Subject] {
        scope.isContext ? subjects(withPrefix: scope == .global ? Subject(":*:") : scope) : [scope]
    }

    func versions(of subject: Subject, deleted: Bool = false) -> [SubjectVersion] {
        let all = subjects[subject] ?? []
        return deleted ? all : all.filter { !$0.isDeleted }
    }

    /// Includes soft-deleted versions. Version -1 is the latest that is not deleted.
    subscript(key: VersionKey) -> SubjectVersion? {
        guard let all = subjects[key.subject] else { return nil }
        if key.version == -1 { return all.last { !$0.isDeleted } }
        let index = all.partitionPoint { $0.version >= key.version }
        return index < all.count && all[index].version == key.version ? all[index] : nil
    }

    var idNumbers: Set<Int32> { Set(ids.keys.map(\.number)) }

    func uses(of id: SchemaID) -> [VersionKey] { ids[id] ?? [] }
    func schema(_ id: SchemaID) -> StoredSchema? { ids[id].flatMap { self[$0[0]]?.schema } }
    func ids(of guid: SchemaGUID) -> [SchemaID] { guids[guid] ?? [] }
    func highestID(in context: ExactText) -> Int32 { highestIDs[context] ?? 0 }

    func referrers(of key: VersionKey, deleted: Bool) -> [VersionKey] {
        referrers[key]?.filter { deleted || self[$0]?.isDeleted == false } ?? []
    }

    /// - Parameter subject: gives the context, and decides between formats that share a text and so a GUID.
    package func schema(_ tag: SchemaTag, near subject: Subject) -> StoredSchema? {
        let subject = resolvingAlias(subject)
        return switch tag {
        case .id(let number): schema(SchemaID(context: subject.context, number: number))
        case .guid(let guid):
            subjects[subject]?.last { $0.schema.guid == guid }?.schema
                ?? ids(of: guid).first { $0.context == subject.context }.flatMap(schema)
        }
    }

    /// The subject of the same name in which a lookup without a context finds this id first.
    func subject(shadowing id: Int32, of subject: Subject) -> Subject? {
        contexts.filter { $0 < subject.context }.sorted()
            .map { Subject(context: $0.text, name: subject.name.text) }
            .first { versions(of: $0, deleted: true).contains { $0.id == id } }
    }

    /// A soft-deleted version counts, because consumers can still read its records.
    package func contains(_ schema: StoredSchema, in subject: Subject) -> Bool {
        versions(of: resolvingAlias(subject), deleted: true).last {
            $0.schema === schema || $0.schema.isSame(as: schema)
        } != nil
    }

    /// The schemas, except for deleted ones, against which a topic checks payloads.
    package func schemas(enforcedBy rules: SchemaValidation) -> [(name: String, schema: StoredSchema)] {
        let parts = [("key", rules.key), ("value", rules.value)].filter { $0.1.level == .payload }
        let found = parts.flatMap { part, rule -> [Subject] in
            if rule.strategy == .topic {
                return [Subject(context: rules.context, name: "\(rules.topic)-\(part)")]
            }
            let prefix = Subject(
                context: rules.context, name: rule.strategy == .record ? "" : rules.topic + "-")
            return subjects(withPrefix: prefix).filter { !$0.isKeyOrValue }
        }
        return found.map(resolvingAlias).flatMap { subject in
            versions(of: subject).map { ("version \($0.version) of subject '\(subject)'", $0.schema) }
        }
    }

    func resolvingAlias(_ subject: Subject) -> Subject {
        guard let alias = configs[subject]?["alias"]?.string, !alias.isEmpty else { return subject }
        return Subject(alias, in: subject.context.text)
    }

    func config(of subject: Subject) -> JSON {
        subject.scopes.reversed().reduce(["compatibilityLevel": .string("BACKWARD")]) {
            $0.overridden(by: configs[$1])
        }
    }

    func mode(of subject: Subject) -> String {
        let found = subject.scopes.compactMap { modes[$0] }
        return found.first { $0 == "READONLY_OVERRIDE" } ?? found.first ?? "READWRITE"
    }

    func records(adding entry: SubjectVersion, to subject: Subject) -> [RegistryRecord] {
        let context = RegistryRecord(
            .context(subject.wholeContext),
            ["tenant": .string("default"), "context": .string(subject.context.text)])
        return (contexts.contains(subject.context) ? [] : [context]) + [RegistryRecord(entry, of: subject)]
    }

    func tombstones(_ key: RegistryRecord.Key) -> [RegistryRecord] {
        ((spellings[key] ?? []) + [key.bytes]).map { RegistryRecord(key: $0, value: nil) }
    }

    /// Writes the versions again whose keys an ignored record has taken.
    package var repairs: [RegistryRecord] {
        conflicts.keys.sorted().flatMap { key in
            self[key].map {
                tombstones(.schema(key)).dropLast() + [RegistryRecord($0, of: key.subject)]
                    + conflicts(with: [$0])
            } ?? []
        }
    }

    /// The first record with an id wins. So when its record is written again, the ignored ones must follow it again.
    func conflicts(with versions: [SubjectVersion]) -> [RegistryRecord] {
        conflicts.sorted { $0.key < $1.key }.filter { key, conflict in
            self[key] == nil
                && versions.contains { $0.id == conflict.id && $0.schema.context == key.subject.context }
        }.map(\.value.record)
    }

    // MARK: - Replay

    package mutating func replay(_ record: RegistryRecord, timestamp: Int64) throws(RegistryRecord.Problem) {
        guard let key = try RegistryRecord.Key(FlatJSON.parse(record.key) ?? .null) else { return }
        let value = record.value.flatMap(FlatJSON.parse)
        // Karapace deletes with an empty value.
        guard record.value?.isEmpty != false || value?.isObject == true else {
            throw .init("the value is not a JSON object")
        }
        if record.key != key.bytes {
            let known =
                (spellings[key] ?? []).filter { $0 != record.key } + (value == nil ? [] : [record.key])
            spellings.store(known.isEmpty ? nil : known, for: key)
        }
        switch key {
        case .schema(let place):
            guard place.version >= 0 else { throw .init("the version is negative") }
            if conflicts[place] != nil { conflicts.store(nil, for: place) }
            guard let value else { return remove(place) }
            // Even if the rest is unreadable, the id is taken.
            raiseHighestID(in: place.subject.context, to: value["id"]?.int32)
            do { try insert(try SubjectVersion(value, at: place, timestamp: timestamp), at: place) } catch {
                conflicts.store((value["id"]?.int32, record), for: place)
                throw error
            }
        case .config(let subject):
            let config: JSON? = value.map {
                .object($0.members.filter { !["subject", "offset", "ts"].contains($0.0) && $0.1 != .null })
            }
            configs.store(config, for: subject)
        case .mode(let subject): modes.store(value?["mode"]?.string, for: subject)
        case .context(let scope):
            if value == nil { contexts.remove(scope.context) } else { contexts.insert(scope.context) }
        case .highestID(let scope):
            raiseHighestID(in: scope.context, to: value?["maxId"]?.int32)
            guard let number = Int32(scope.name.text) else {
                if !scope.isContext { takeovers.insert(scope.name) }
                return
            }
            let guid = value?["guid"]?.string.flatMap(SchemaGUID.init)
            deletedGUIDs.store(guid, for: SchemaID(context: scope.context, number: number))
        case .deleteSubject(let subject):
            guard let last = value?["version"]?.int32, var all = subjects[subject] else { return }
            for index in all.indices where all[index].version <= last { all[index].isDeleted = true }
            subjects[subject] = all
        case .clearSubject(let scope):
            for subject in subjects(in: scope) where value != nil {
                for entry in versions(of: subject, deleted: true) where entry.isDeleted {
                    remove(VersionKey(subject: subject, version: entry.version))
                }
            }
        }
    }

    private mutating func raiseHighestID(in context: ExactText, to id: Int32?) {
        highestIDs[context] = max(highestID(in: context), id ?? 0)
    }

    private mutating func insert(_ entry: SubjectVersion, at key: VersionKey) throws(RegistryRecord.Problem) {
        var entry = entry
        let id = SchemaID(context: key.subject.context, number: entry.id)
        if let known = schema(id) {
            guard
                known.text.exact == entry.schema.text.exact || known.isSorted(entry.schema.text)
                    || entry.schema.isSorted(known.text)
            else {
                throw .init("the id \(entry.id) already belongs to another schema")
            }
            entry.schema = known
        }
        remove(key)
        let index = subjects[key.subject]?.partitionPoint { $0.version > key.version } ?? 0
        subjects[key.subject, default: []].insert(entry, at: index)
        if ids[id] == nil { guids[entry.schema.guid, default: []].append(id) }
        ids[id, default: []].append(key)
        for reference in entry.schema.references {
            referrers[reference.target(from: id.context), default: []].append(key)
        }
    }

    private mutating func remove(_ key: VersionKey) {
        guard let entry = self[key] else { return }
        let id = SchemaID(context: key.subject.context, number: entry.id)
        subjects.remove(at: key.subject) { $0.version == key.version }
        ids.remove(at: id) { $0 == key }
        if ids[id] == nil { guids.remove(at: entry.schema.guid) { $0 == id } }
        for reference in entry.schema.references {
            referrers.remove(at: reference.target(from: id.context)) { $0 == key }
        }
    }
}

extension TreeDictionary where Value: RangeReplaceableCollection {
    fileprivate mutating func remove(at key: Key, where isRemoved: (Value.Element) -> Bool) {
        guard var list = removeValue(forKey: key) else { return }
        list.removeAll(where: isRemoved)
        if !list.isEmpty { self[key] = list }
    }
}
