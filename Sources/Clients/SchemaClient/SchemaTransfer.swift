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
    private var copied: Set<ExactText> = []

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
        let open = versions.filter { !copied.contains($0.key) }
        let hidden = try open.map { version in
            let exists = try send(version, isHidden: keepsLatest, validateOnly: true)["subjectExists"]?.isTrue
            return keepsLatest && exists != false
        }
        for (version, isHidden) in zip(open, hidden) where !validateOnly {
            _ = try send(version, isHidden: isHidden, validateOnly: false)
            copied.insert(version.key)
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
