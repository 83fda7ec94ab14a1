package import Admin
package import Client
import JSONValues
import Records
package import SchemaRegistry
import Vocabulary

/// Gives a cluster's registry the schemas of records that come from another registry, with the same ids.
package final class SchemaTransfer {
    package enum Failure: Error {
        /// The cluster has no built-in registry, so nothing can be compared.
        case noRegistry
        case refused(String)
    }

    let target: RegistryClient
    private let keepsLatest: Bool
    private var state: RegistryState = RegistryState()
    private var export: RegistryExport?
    /// Of the source's records.
    private(set) var loadedCount: Int = 0
    /// The versions' names, by key.
    private var copied: [ExactText: ExactText] = [:]

    /// - Parameter keepsLatest: versions of a subject that exists are added as soft-deleted.
    package init(to connection: any AdminConnection, keepsLatest: Bool = false) {
        (target, self.keepsLatest) = (RegistryClient(connection), keepsLatest)
    }

    package var source: RegistryExport {
        if export == nil { export = RegistryExport(state) }
        return export!
    }

    /// Adds the next records of the source's `_schemas`.
    package func load(_ chunk: FetchedChunk) throws {
        try chunk.forEachRecord { record, payload throws(RecordError) in
            let copy = RecordToSend(record, in: payload)
            // A registry ignores such a record too.
            try? state.replay(
                RegistryRecord(key: copy.key ?? [], value: copy.value),
                timestamp: record.timestamp.milliseconds)
            (export, loadedCount) = (nil, loadedCount + 1)
            return true
        }
    }

    /// Changes nothing unless all can be copied.
    /// - Throws: `Failure`, or an error of the connection.
    package func copy(_ versions: [RegistryExport.Version], validateOnly: Bool) throws {
        let open = versions.filter { copied[$0.key] == nil }
        let hidden = try open.map { version in
            let exists = try send(version, isHidden: keepsLatest, validateOnly: true)["subjectExists"]?.isTrue
            return keepsLatest && exists != false
        }
        for (version, isHidden) in zip(open, hidden) where !validateOnly {
            _ = try send(version, isHidden: isHidden, validateOnly: false)
            copied[version.key] = version.name.exact
        }
    }

    /// How the completely copied subjects differ for producers. A copy never deletes or replaces a version of the target.
    package func differences() throws -> [(subject: String, text: String)] {
        let names = Set(copied.values)
        let subjects = Dictionary(grouping: source.allVersions) { ($0.body["subject"]?.string ?? "").exact }
        return try subjects.sorted { $0.key < $1.key }.compactMap { subject, versions in
            guard versions.allSatisfy({ names.contains($0.name.exact) }) else { return nil }
            let expected = versions.map(\.body).filter { $0["deleted"]?.isTrue != true }
                .sorted { $0["version"]?.int32 ?? 0 < $1["version"]?.int32 ?? 0 }.compactMap {
                    $0["id"]?.int32
                }
            let found = try liveIDs(of: subject.text)
            // The target may have registered a successor, with an id after the source's.
            if Set(expected).isSubset(of: found),
                found.last == expected.last || found.last ?? 0 > versions[0].maxID
            {
                return nil
            }
            return (
                subject.text,
                "the versions of subject '\(subject)' have the ids \(expected) on the source, but \(found) on the target"
            )
        }
    }

    private func liveIDs(of subject: String) throws -> [Int32] {
        do {
            return try target.versions(of: subject).compactMap {
                try target.schema(of: subject, version: $0).id
            }
        } catch let failure as RegistryFailure {
            if failure.status == 404 { return [] }
            throw ClientError.unreachable(failure.description)
        }
    }

    private func send(_ version: RegistryExport.Version, isHidden: Bool, validateOnly: Bool) throws -> JSON {
        do {
            return try target.send(
                "POST", ["needletail", "import", version.configuredSubject].compactMap { $0 },
                [
                    "referenced": "\(version.isReferenced)", "hidden": "\(isHidden)",
                    "maxId": "\(version.maxID)", "validateOnly": "\(validateOnly)",
                    "shadowed": "\(version.isShadowed)",
                ],
                body: version.body)
        } catch let failure as RegistryFailure {
            if failure.isOff { throw Failure.noRegistry }
            let reason =
                failure.code == 404
                ? "the brokers are too old"
                : failure.description.dropLast(failure.description.hasSuffix(".") ? 1 : 0)
            throw Failure.refused("the registry cannot take \(version.name): \(reason)")
        }
    }
}
