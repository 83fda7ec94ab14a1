import HashTreeCollections
import JSONValues
import Schemas
import Vocabulary

/// Deletes a version or a subject. A soft deletion keeps the ids readable, and must precede a permanent one.
struct Deletion {
    private let call: RegistryCall
    private let subject: Subject
    private let access: SubjectAccess
    private let isPermanent: Bool

    init(_ call: RegistryCall, _ name: String) throws(RegistryError) {
        (self.call, subject) = (call, call.state.resolvingAlias(Subject(name, in: call.context)))
        (access, isPermanent) = (try call.require(.delete, on: subject), call.flag("permanent"))
        try call.requireWritable(subject)
    }

    func delete(version name: String) throws(RegistryError) -> RegistryOutcome {
        var entry = try call.find(try call.version(name), of: subject, deleted: true)
        try checkOrder(
            isDeleted: entry.isDeleted, "Subject '\(subject)' Version \(entry.version)", code: 40406)
        try checkUnreferenced([entry])
        entry.isDeleted = true
        return outcome(.of(entry.version), [entry], softDeletion: RegistryRecord(entry, of: subject))
    }

    func deleteSubject() throws(RegistryError) -> RegistryOutcome {
        guard let last = call.state.versions(of: subject, deleted: true).last else {
            throw .noSubject(subject)
        }
        try checkOrder(
            isDeleted: call.state.versions(of: subject).isEmpty, "Subject '\(subject)'", code: 40404)
        let versions = call.state.versions(of: subject, deleted: isPermanent)
        try checkUnreferenced(versions)
        let record = RegistryRecord(
            .deleteSubject(subject), ["subject": .string(subject.description), "version": .of(last.version)])
        return outcome(.of(versions.map(\.version)), versions, softDeletion: record)
    }

    private func checkOrder(isDeleted: Bool, _ name: String, code: Int) throws(RegistryError) {
        if isDeleted, !isPermanent {
            throw RegistryError(
                code, "\(name) was soft deleted. To delete it permanently, add permanent=true.")
        }
        if isPermanent, !isDeleted {
            throw RegistryError(
                code + 1, "\(name) must be soft deleted before it can be deleted permanently.")
        }
    }

    private func checkUnreferenced(_ versions: [SubjectVersion]) throws(RegistryError) {
        let keys = Set(versions.map { VersionKey(subject: subject, version: $0.version) })
        for key in keys.sorted() {
            let ids = call.state.referrers(of: key, deleted: isPermanent).filter { !keys.contains($0) }
                .compactMap { call.state[$0]?.id }
            guard let id = ids.min() else { continue }
            throw RegistryError(
                42206,
                "Schema \(id) references version \(key.version) of subject '\(subject)'. Delete that schema first."
            )
        }
    }

    private func outcome(_ response: JSON, _ versions: [SubjectVersion], softDeletion: RegistryRecord)
        -> RegistryOutcome
    {
        let (state, description) = (call.state, "delete versions \(versions.map(\.version))")
        guard isPermanent else {
            return RegistryOutcome(
                response, after: [softDeletion] + state.conflicts(with: versions), access, description)
        }
        var records = [
            RegistryRecord(
                .highestID(subject.wholeContext), ["maxId": .of(state.highestID(in: subject.context))])
        ]
        records += versions.map {
            RegistryRecord(
                .highestID(Subject(context: subject.context.text, name: "\($0.id)")),
                ["guid": .string($0.schema.guid.description)])
        }
        records += versions.reversed().flatMap {
            state.tombstones(.schema(VersionKey(subject: subject, version: $0.version)))
        }
        if versions.count == state.versions(of: subject, deleted: true).count, !subject.isContext {
            if state.configs[subject] != nil { records += state.tombstones(.config(subject)) }
            if state.modes[subject] != nil { records += state.tombstones(.mode(subject)) }
        }
        return RegistryOutcome(
            response, after: records + state.conflicts(with: versions), access, description + " permanently")
    }
}
