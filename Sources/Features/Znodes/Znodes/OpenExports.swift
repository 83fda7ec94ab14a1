import BrokerRuntime
import Coordination
import MetadataLog

/// The exports in progress on this broker, by connection.
struct OpenExports {
    /// Each one keeps an old version of the tree in memory.
    private static let countMax: Int = 4

    /// The least recently read first.
    private var exports: [(connection: UInt64, export: TreeExport)] = []

    /// One export too many ends the one that has waited longest.
    /// - Throws: `badVersion` for a page out of order, or of an export that was ended.
    mutating func page(_ number: Int32, for client: ZooKeeperConnection, of state: ClusterState)
        throws(CoordinationError) -> [UInt8]
    {
        var export = exports.first { $0.connection == client.connection.id }?.export
        end(of: client)
        if number == 0 { export = TreeExport(state.coordination, zxid: state.zxid) }
        guard var export, export.nextPage == number else { throw .badVersion }
        let page = export.next(for: client.identities)
        if !page.isLast { exports.append((client.connection.id, export)) }
        if exports.count > Self.countMax { exports.removeFirst() }
        return page.encode()
    }

    mutating func end(of client: ZooKeeperConnection) {
        exports.removeAll { $0.connection == client.connection.id }
    }
}
