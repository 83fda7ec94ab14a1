import Coordination
import Loops
import Quorum

/// The exports in progress on this broker, by connection.
struct OpenExports {
    /// Each one keeps an old version of the tree in memory.
    private static let countMax: Int = 4

    private var exports: [UInt64: TreeExport] = [:]

    /// - Throws: `throttledOp` for one export too many, `badVersion` for a page out of order.
    mutating func page(_ number: Int32, for client: ZooKeeperConnection, of state: ClusterState)
        throws(CoordinationError) -> [UInt8]
    {
        var export = exports.removeValue(forKey: client.connection.id)
        guard exports.count < Self.countMax || number != 0 else { throw .throttledOp }
        if number == 0 { export = TreeExport(state.coordination, zxid: state.zxid) }
        guard var export, export.nextPage == number else { throw .badVersion }
        let page = export.next(for: client.identities)
        if !page.isLast { exports[client.connection.id] = export }
        return page.encode()
    }

    mutating func end(of client: ZooKeeperConnection) { exports[client.connection.id] = nil }
}
