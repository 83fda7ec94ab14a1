import JSONValues
import Vocabulary

/// Requests that read one subject.
struct SubjectQueries {
    private let call: RegistryCall
    private let subject: Subject

    init(_ call: RegistryCall, _ name: String) throws(RegistryError) {
        (self.call, subject) = (call, call.state.resolvingAlias(Subject(name, in: call.context)))
        try call.require(.describe, on: subject)
    }

    /// A subject that names no context, and is not found, is tried in the others.
    func inAnyContext(_ query: (SubjectQueries) throws -> RegistryOutcome) throws -> RegistryOutcome {
        do { return try query(self) } catch let error as RegistryError
            where error.code / 100 == 404 && subject.isInDefaultContext
        {
            let others = call.state.contexts.sorted().map {
                Subject(context: $0.text, name: subject.name.text)
            }
            for other in others.filter({
                $0 != subject && !call.state.versions(of: $0, deleted: true).isEmpty
            }) {
                guard var outcome = try? query(SubjectQueries(call, other.description)) else { continue }
                (outcome.isStable, outcome.isMissing) = (false, true)
                return outcome
            }
            throw error
        }
    }

    func versions() throws(RegistryError) -> RegistryOutcome {
        let (deletedOnly, negates) = (call.flag("deletedOnly"), call.flag("deletedAsNegative"))
        let found = try existing(deleted: deletedOnly || call.flag("deleted")).filter {
            $0.isDeleted || !deletedOnly
        }
        return call.page(found) { .of($0.isDeleted && negates ? -$0.version : $0.version) }
    }

    func version(_ name: String, textOnly: Bool) throws(RegistryError) -> RegistryOutcome {
        let number = try call.version(name)
        let entry = try call.find(number, of: subject, deleted: call.flag("deleted"))
        return textOnly
            ? RegistryOutcome(text: call.text(of: entry.schema), isStable: number > 0)
            : try response(entry, isStable: number > 0)
    }

    func referrers(of name: String) throws(RegistryError) -> RegistryOutcome {
        let entry = try call.find(try call.version(name), of: subject, deleted: true)
        let keys = call.state.referrers(
            of: VersionKey(subject: subject, version: entry.version), deleted: false)
        return call.page(Set(keys.compactMap { call.state[$0]?.id }).sorted()) { .of($0) }
    }

    func latestWithMetadata() throws(RegistryError) -> RegistryOutcome {
        let wanted = zip(call.parameters("key"), call.parameters("value"))
        let found = try existing(deleted: call.flag("deleted")).last { entry in
            wanted.allSatisfy { entry.schema.contract.property($0) == $1.exact }
        }
        guard let found else { throw .noSchema() }
        return try response(found, isStable: false)
    }

    func lookUp() throws(RegistryError) -> RegistryOutcome {
        let (body, versions) = (try call.body(), try existing(deleted: call.flag("deleted")))
        var candidate = try Candidate(body, for: subject, call, isNew: false)
        if let found = candidate.match(among: versions) { return try response(found, isStable: true) }
        // Serializers send no metadata or rules, so try those that a registration would add.
        candidate.inheritContract(from: versions.last { !$0.isDeleted })
        guard !candidate.contract.members.isEmpty, let found = candidate.match(among: versions) else {
            try candidate.requireValid()
            throw .noSchema()
        }
        return try response(found, isStable: true)
    }

    /// - Parameter name: nil for the check that a registration makes.
    func check(against name: String?) throws(RegistryError) -> RegistryOutcome {
        var versions = call.state.versions(of: subject)
        if let name {
            let number = try call.version(name)
            versions = number == -1 ? versions.suffix(1) : versions.filter { $0.version == number }
            if number > 0, versions.isEmpty { throw .noVersion(number) }
        }
        let (body, isVerbose) = (try call.body(), call.flag("verbose"))
        func verdict(_ reasons: [String], _ warnings: [String]) -> RegistryOutcome {
            let json = (["is_compatible": .bool(reasons.isEmpty)] as JSON).adding(warnings: warnings)
            return RegistryOutcome(isVerbose ? json.adding(["messages": .strings(reasons)]) : json)
        }
        var candidate: Candidate
        do {
            candidate = try Candidate(body, for: subject, call, isNew: true)
            try candidate.requireValid()
        } catch {
            guard isVerbose, error.code == 42201 else { throw error }
            return verdict([error.message], [])
        }
        candidate.inheritContract(from: versions.last)
        let (reasons, warnings) = try candidate.incompatibilities(with: versions)
        return verdict(reasons, warnings)
    }

    private func existing(deleted: Bool) throws(RegistryError) -> [SubjectVersion] {
        let versions = call.state.versions(of: subject, deleted: deleted)
        if versions.isEmpty { throw .noSubject(subject) }
        return versions
    }

    private func response(_ entry: SubjectVersion, isStable: Bool) throws(RegistryError) -> RegistryOutcome {
        RegistryOutcome(
            call.json(entry, of: subject, text: call.text(of: entry.schema)), isStable: isStable)
    }
}
