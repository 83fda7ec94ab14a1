import Consensus
import Coordination
package import Metadata
import Vocabulary

/// Describes the entries of the metadata log for `log dump`.
///
/// Left out are SCRAM salts and keys, sensitive configs, session passwords, and the data and ACLs of znodes.
package enum EntryDescription {
    /// - Returns: nil if `value` is not an entry that this release can read.
    @_optimize(none)
    package static func lines(for value: [UInt8], _ catalogues: ConfigCatalogues) -> [String]? {
        guard let entry = try? QuorumEntry(decoding: value) else { return nil }
        switch entry {
        case .leaderChange(let key): return ["leaderChange(\(key))"]
        case .voters(let set):
            return [
                "voters(\(set.voters.map { "\($0.key) at \(hostAndPort($0.host, $0.port))" }.joined(separator: ", ")))"
            ]
        case .transaction(let transaction):
            let lines =
                (transaction.coordination.map(describe) ?? [])
                + transaction.metadata.map { $0.redactedDescription(catalogues) }
            return lines.isEmpty ? ["emptyTransaction"] : lines
        }
    }

    @_optimize(none)
    private static func describe(_ transaction: CoordinationTransaction) -> [String] {
        switch transaction {
        case .sessionCreated(let session):
            ["sessionCreated(\(hex(session.id)) timeoutMs=\(session.timeoutMs))"]
        case .sessionMoved(let id, let broker, _): ["sessionMoved(\(hex(id)) to broker \(broker))"]
        case .sessionClosed(let id): ["sessionClosed(\(hex(id)))"]
        case .importStep(.begin, let session): ["znodeImportBegun(\(hex(session)))"]
        case .importStep(.stage(let nodes, _), _): ["znodesStaged(\(nodes.count) znodes)"]
        case .importStep(.publish(_, let zxid), _): ["znodeImportPublished(zxid at least \(hex(zxid)))"]
        case .writes(let writes):
            writes.map { write in
                switch write {
                case .create(let path, let data, _, _): "znodeCreated(\(path), \(data?.count ?? 0) bytes)"
                case .delete(let path): "znodeDeleted(\(path))"
                case .setData(let path, let data): "znodeDataSet(\(path), \(data?.count ?? 0) bytes)"
                case .setACL(let path, _): "znodeACLSet(\(path))"
                }
            }
        }
    }
}

package func hex(_ session: Int64) -> String { "0x" + String(UInt64(bitPattern: session), radix: 16) }
