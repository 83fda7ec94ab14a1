import HashTreeCollections
import JSONValues
import SchemaModel
import Vocabulary

/// Adds a version from `RegistryExport` with its id. Unlike import mode, it changes no setting that an interrupted
/// command could leave behind.
struct VersionImport {
    private let call: RegistryCall
    private let key: VersionKey
    private let entry: SubjectVersion

    init(_ call: RegistryCall) throws(RegistryError) {
        let body = try call.body()
        let key = VersionKey(
            subject: Subject(body["subject"]?.string ?? ""), version: body["version"]?.int32 ?? 0)
        try call.requireValid(key.subject)
        try call.require(.describe, on: key.subject)
        guard let entry = try? SubjectVersion(body, at: key, timestamp: -1), key.version > 0, entry.id >= 0
        else {
            throw RegistryError(422, "The body needs a subject, a version, an id and a schema.")
        }
        (self.call, self.key, self.entry) = (call, key, entry)
    }

    func run() throws(RegistryError) -> RegistryOutcome {
        let (state, id) = (call.state, SchemaID(context: key.subject.context, number: entry.id))
        var added = entry
        if let known = state.schema(id) {
            guard hasMeaning(of: known) else {
                throw RegistryError(409, "its id \(entry.id) belongs to another schema")
            }
            added.schema = known
        } else if state.deletedGUIDs[id] ?? entry.schema.guid != entry.schema.guid {
            throw RegistryError(409, "its id \(entry.id) belonged to another schema, which was deleted")
        }
        if call.flag("hidden") { added.isDeleted = true }
        let (versions, isReferenced) = (
            state.versions(of: key.subject, deleted: true), call.flag("referenced")
        )
        if versions.contains(where: { $0.id == entry.id && (!isReferenced || $0.version == key.version) }) {
            return RegistryOutcome([:])
        }
        if !call.flag("shadowed"), let other = state.subject(shadowing: entry.id, of: key.subject),
            state.schema(SchemaID(context: other.context, number: entry.id)).map(hasMeaning) == false
        {
            throw RegistryError(
                409, "its id \(entry.id) belongs to another schema for consumers that name no context")
        }
        if let taken = state[key], let last = versions.last {
            guard last.version < .max, !isReferenced || taken.schema.isSame(as: added.schema) else {
                throw RegistryError(409, "other schemas refer to it, and that version has the id \(taken.id)")
            }
            if versions.contains(where: { $0.id == entry.id }) { return RegistryOutcome([:]) }
            // Its records stay readable, and the subject keeps its latest version.
            added = SubjectVersion(
                schema: added.schema, timestamp: -1, version: last.version + 1, id: entry.id, isDeleted: true)
        }
        try call.require(.configure, on: key.subject.wholeContext)
        let access = try call.require(.write, on: key.subject)
        try call.requireWritable(key.subject)
        if call.flag("validateOnly") {
            return RegistryOutcome(["subjectExists": .bool(!state.versions(of: key.subject).isEmpty)])
        }
        // The source keeps issuing ids, and more of its topics may follow.
        let sourceMax = max(entry.id, call.parameter("maxId").flatMap { Int32($0) } ?? 0)
        let isNear = Int(state.highestID(in: id.context)) - Int(sourceMax) < IDGap.countMin / 2
        return RegistryOutcome(
            [:],
            after: state.records(adding: added, to: key.subject)
                + (isNear ? [IDGap.record(after: sourceMax, in: key.subject.wholeContext)] : []),
            access, "import version \(added.version) with id \(added.id)")
    }

    /// Sets a subject's config, unless it has one. An alias would hide a subject's own versions.
    static func adoptConfig(_ call: RegistryCall, _ name: String) throws(RegistryError) -> RegistryOutcome {
        let (subject, isAlias) = (Subject(name), try call.body().given("alias") != nil)
        try call.require(.describe, on: subject)
        guard call.state.configs[subject] == nil,
            call.state.versions(of: subject).isEmpty || !isAlias && !call.flag("hidden")
        else { return RegistryOutcome([:]) }
        let outcome = try Settings(call, name).setConfig()
        return call.flag("validateOnly") ? RegistryOutcome([:]) : outcome
    }

    private func hasMeaning(of known: StoredSchema) -> Bool {
        let own = entry.schema
        guard known.format == own.format, known.references == own.references,
            known.contract.hashedText.exact == own.contract.hashedText.exact
        else { return false }
        if known.text.exact == own.text.exact { return true }
        let texts = [known, own].map { try? call.parsed($0).storedText(normalized: false).exact }
        return texts[0] != nil && texts[0] == texts[1]
    }
}
