import HashTreeCollections
import JSONValues
import Schemas
import Vocabulary

/// Requests about one id or GUID. They need the permission for any subject that uses it.
struct SchemaQueries {
    private let call: RegistryCall
    private let uses: [VersionKey]
    private let subject: Subject
    private let entry: SubjectVersion
    /// A context that this broker has not read yet could have the named subject.
    private var isGuess: Bool = false

    init(_ call: RegistryCall, id text: String) throws(RegistryError) {
        guard let number = Int32(text) else { throw .noRoute }
        let hint = call.state.resolvingAlias(Subject(call.parameter("subject") ?? "", in: call.context))
        func find(in context: ExactText) -> VersionKey? {
            let subject = Subject(context: context.text, name: hint.name.text)
            return call.state.versions(of: subject, deleted: true).last { $0.id == number }.map {
                VersionKey(subject: subject, version: $0.version)
            }
        }
        var preferred = find(in: hint.context)
        // A deserializer names its subject without a context, and means the one where the subject has this id.
        if preferred == nil, hint.isInDefaultContext, !hint.isContext {
            preferred = call.state.contexts.sorted().lazy.compactMap(find).first
        }
        try self.init(
            call, text,
            uses: call.state.uses(
                of: SchemaID(context: preferred?.subject.context ?? hint.context, number: number)),
            preferred: preferred)
        isGuess = hint.isInDefaultContext && !hint.isContext && preferred?.subject != hint
    }

    init(_ call: RegistryCall, guid text: String) throws(RegistryError) {
        try self.init(
            call, text, uses: SchemaGUID(text).map(call.state.ids)?.flatMap(call.state.uses) ?? [],
            preferred: nil)
    }

    private init(_ call: RegistryCall, _ name: String, uses: [VersionKey], preferred: VersionKey?)
        throws(RegistryError)
    {
        let visible =
            preferred.flatMap { call.mayDescribe($0.subject) ? $0 : nil }
            ?? uses.first { call.mayDescribe($0.subject) }
        guard let key = visible ?? uses.first, let entry = call.state[key] else { throw .noSchema(name) }
        if visible == nil {
            try call.require(.describe, on: key.subject, named: "a subject of schema \(name)")
        }
        (self.call, self.uses, subject, self.entry) = (call, uses, key.subject, entry)
    }

    func schema() throws(RegistryError) -> RegistryOutcome {
        let json = call.json(entry, of: subject, hasID: false, text: call.text(of: entry.schema))
        let maxID = call.flag("fetchMaxId") ? call.state.highestID(in: subject.context) : nil
        var outcome = RegistryOutcome(
            maxID.map { json.adding(["maxId": .of($0)]) } ?? json, isStable: isStable && maxID == nil)
        (outcome.needsCatchUp, outcome.isMissing) = (isGuess || maxID != nil, !isStable)
        return outcome
    }

    func text() throws(RegistryError) -> RegistryOutcome {
        var outcome = RegistryOutcome(text: call.text(of: entry.schema), isStable: isStable)
        outcome.isMissing = !isStable
        return outcome
    }

    func subjects() -> RegistryOutcome {
        call.page(Set(listed.map(\.subject)).sorted()) { .string($0.description) }
    }

    func versions() -> RegistryOutcome {
        call.page(listed.sorted()) {
            ["subject": .string($0.subject.description), "version": .of($0.version)]
        }
    }

    func ids() -> RegistryOutcome {
        let ids = call.state.ids(of: entry.schema.guid).filter {
            call.state.uses(of: $0).contains { call.mayDescribe($0.subject) }
        }
        return call.page(ids) { ["context": .string($0.context.text), "id": .of($0.number)] }
    }

    private var isStable: Bool { !isGuess || !subject.isInDefaultContext || call.state.contexts.count == 1 }

    private var listed: [VersionKey] {
        let deleted = call.flag("deleted")
        return uses.filter { call.mayDescribe($0.subject) && (deleted || call.state[$0]?.isDeleted == false) }
    }
}
