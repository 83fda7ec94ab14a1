import HashTreeCollections
import JSONValues
import Schemas
import Vocabulary

/// Registers a schema under a subject, or finds that it is registered already.
struct Registration {
    private static let versionsMax: Int = 10_000

    private let call: RegistryCall
    private let subject: Subject
    private let access: SubjectAccess
    private let body: JSON
    /// As requested.
    private let id: Int32?
    private let version: Int32?

    private var state: RegistryState { call.state }

    init(_ call: RegistryCall, _ name: String) throws(RegistryError) {
        (self.call, subject) = (call, call.state.resolvingAlias(Subject(name, in: call.context)))
        try call.requireValid(subject)
        access = try call.require(.write, on: subject)
        var body = try call.body()
        // A request with only metadata or rules attaches them to the latest schema.
        if body["schema"]?.string?.isEmpty != false, !DataContract(body).members.isEmpty,
            let latest = call.state.versions(of: subject).last?.schema
        {
            body = body.overridden(by: [
                "schema": .string(latest.text), "schemaType": .string(latest.format.rawValue),
                "references": .array(latest.references.map(\.json)),
            ])
        }
        for name in ["id", "version"] where body.given(name).map({ $0.int32 ?? -2 < -1 }) == true {
            throw RegistryError(
                name == "id" ? 422 : 42202, "The \(name) must be a number up to \(Int32.max).")
        }
        if ["schemaTagsToAdd", "schemaTagsToRemove"].contains(where: { body[$0]?.items.isEmpty == false }) {
            throw .notPermitted("Editing tags is not supported. Send the schema with its tags.")
        }
        self.body = body
        (id, version) = (
            body["id"]?.int32.flatMap { $0 < 0 ? nil : $0 },
            body["version"]?.int32.flatMap { $0 == 0 ? nil : $0 }
        )
    }

    func run() throws(RegistryError) -> RegistryOutcome {
        let (live, all) = (state.versions(of: subject), state.versions(of: subject, deleted: true))
        if let found = try existing(among: live) {
            return RegistryOutcome(try response(found), isStable: version != -1)
        }
        try checkMode()
        guard all.count < Self.versionsMax, all.last?.version != .max else {
            throw .notPermitted(
                "A subject can have \(Self.versionsMax) versions, with numbers up to \(Int32.max). Delete some permanently."
            )
        }
        let next = (all.last?.version ?? 0) + 1
        let number = version.flatMap { $0 > 0 ? $0 : nil } ?? next
        var candidate = try Candidate(body, for: subject, call, isNew: id == nil)
        if let id {
            try candidate.requireReferences()
            return try add(try imported(candidate, id: id, version: number), candidate.warnings)
        }
        // The successor of a schema that cannot be parsed is likely to have the same trait.
        if !call.flag("force") || live.last.map({ (try? call.parsed($0.schema)) != nil }) != false {
            try candidate.requireValid()
        }
        guard number == next else {
            throw .invalidSchema("the next version of this subject is \(next), not \(number)")
        }
        candidate.inheritContract(from: live.last)
        var warnings = candidate.warnings
        if version != nil || candidate.contract.isNumbered { candidate.number(next) }
        if call.flag("force") {
            try call.require(.configure, on: subject)
        } else {
            let (reasons, unchecked) = try candidate.incompatibilities(with: live)
            guard reasons.isEmpty else {
                throw RegistryError(
                    40901,
                    "The schema is incompatible with an earlier schema of subject '\(subject)': \(reasons.joined(separator: "; "))"
                )
            }
            warnings = unchecked + warnings
        }
        let schema = candidate.stored()
        return try add(
            SubjectVersion(schema: schema, timestamp: -1, version: next, id: try id(for: schema)), warnings)
    }

    /// Without the checks for new schemas, so that producers keep working with a schema that another registry accepted.
    private func existing(among live: [SubjectVersion]) throws(RegistryError) -> SubjectVersion? {
        let wanted = version == -1 ? live.last?.version : version
        let versions = live.filter { $0.id == id ?? $0.id && $0.version == wanted ?? $0.version }
        if versions.isEmpty { return nil }
        var candidate = try Candidate(body, for: subject, call, isNew: false)
        let isContractConfigured = !DataContract([:]).completed(after: nil, config: state.config(of: subject))
            .members.isEmpty
        if id != nil || !isContractConfigured, let found = candidate.match(among: versions) { return found }
        candidate.inheritContract(from: live.last)
        return id != nil || candidate.contract.members.isEmpty ? nil : candidate.match(among: versions)
    }

    private func checkMode() throws(RegistryError) {
        try call.requireWritable(subject)
        switch (state.mode(of: subject), id) {
        case ("READWRITE", _?):
            throw .notPermitted("Subject '\(subject)' is not in import mode, so the request must have no id.")
        case ("READWRITE", nil), (_, _?): break
        default:
            throw .notPermitted("Subject '\(subject)' is not in read-write mode, so the request needs an id.")
        }
    }

    private func id(for schema: StoredSchema) throws(RegistryError) -> Int32 {
        let known = state.ids(of: schema.guid).filter {
            $0.context == subject.context && state.schema($0)?.isSame(as: schema) == true
        }
        if let number = known.map(\.number).max() { return number }
        let highest = state.highestID(in: subject.context)
        guard highest < .max else {
            throw .notPermitted("This context has used its highest id. Use another context, or import mode.")
        }
        return highest + 1
    }

    private func imported(_ candidate: Candidate, id: Int32, version: Int32) throws(RegistryError)
        -> SubjectVersion
    {
        if let taken = state[VersionKey(subject: subject, version: version)], taken.id != id {
            throw .notPermitted(
                "Version \(version) of subject '\(subject)' has the id \(taken.id). Delete it permanently first."
            )
        }
        let known = state.schema(SchemaID(context: subject.context, number: id))
        let entry = SubjectVersion(
            schema: known ?? candidate.stored(verbatim: true), timestamp: -1, version: version, id: id)
        guard known == nil || candidate.match(among: [entry]) != nil else {
            throw .notPermitted("The id \(id) belongs to another schema.")
        }
        return entry
    }

    private func add(_ entry: SubjectVersion, _ warnings: [String]) throws(RegistryError) -> RegistryOutcome {
        var records = state.records(adding: entry, to: subject)
        // The new version replaces a soft-deleted one of the same schema.
        for old in state.versions(of: subject, deleted: true)
        where old.isDeleted && old.id == entry.id && old.version < entry.version {
            let key = VersionKey(subject: subject, version: old.version)
            if state.referrers(of: key, deleted: true).isEmpty {
                records += state.tombstones(.schema(key)) + state.conflicts(with: [old])
            }
        }
        return RegistryOutcome(
            try response(entry).adding(warnings: warnings), after: records, access,
            (["register version \(entry.version) with id \(entry.id)"] + warnings.prefix(1)).joined(
                separator: ". "))
    }

    private func response(_ entry: SubjectVersion) throws(RegistryError) -> JSON {
        call.json(entry, of: nil, text: call.text(of: entry.schema))
    }
}
