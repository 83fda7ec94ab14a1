import HashTreeCollections
import Vocabulary

// Reads of the committed state. A path that no node can have is one that no node has.
extension Coordination {
    /// Everybody may ask.
    package func exists(_ path: String) throws(CoordinationError) -> ZnodeStat { try found(path).node.stat }

    package func data(
        _ path: String, for identities: [Identity]
    ) throws(CoordinationError) -> (data: [UInt8]?, stat: ZnodeStat) {
        let node = try found(path).node
        try access.check(node.head.acl, .read, identities)
        guard path.utf8.starts(with: ZnodePath.quota.text.utf8), let checked = ZnodePath(path),
            let data = computedData(checked)
        else { return (node.data, node.stat) }
        return (data, node.head.stat(dataLength: data.count, childCount: node.children.count))
    }

    /// Their names, in no order.
    ///
    /// - Parameter bytesMax: of the names with four bytes for each one's length.
    /// - Throws: `marshallingError` when there are more.
    package func children(
        _ path: String, for identities: [Identity], bytesMax: Int = .max
    ) throws(CoordinationError) -> (names: [String], stat: ZnodeStat) {
        let node = try found(path).node
        try access.check(node.head.acl, .read, identities)
        if node.children.count > bytesMax / 5 { throw .marshallingError }
        var names: [String] = []
        names.reserveCapacity(node.children.count)
        var bytes = 0
        for name in node.children.keys {
            bytes += 4 + name.text.utf8.count
            if bytes > bytesMax { throw .marshallingError }
            names.append(name.text)
        }
        return (names, node.stat)
    }

    /// Digests are shown to those who may administer the node.
    package func acl(
        _ path: String, for identities: [Identity]
    ) throws(CoordinationError) -> (acl: ACL, stat: ZnodeStat) {
        let node = try found(path).node
        try access.check(node.head.acl, [.read, .admin], identities)
        let isAdmin = access.permits(node.head.acl, .admin, identities)
        return (isAdmin ? node.head.acl : AccessControl.redacted(node.head.acl), node.stat)
    }

    /// How many nodes are below this one, at any depth.
    package func descendantCount(
        _ path: String, for identities: [Identity]
    ) throws(CoordinationError) -> Int32 {
        let node = try found(path).node
        try access.check(node.head.acl, .read, identities)
        return node.nodesBelow
    }

    /// The session's ephemeral nodes whose path begins so, sorted.
    package func ephemerals(of session: Int64, prefix: String) -> [String] {
        let start = prefix.utf8
        return tree.ephemeralPaths(of: session).filter { $0.utf8.starts(with: start) }
    }

    /// The session whose ephemeral node stands there, everything decided included; nil when there is none.
    package func ephemeralOwner(of path: String) -> Int64? {
        guard let path = ZnodePath(path) else { return nil }
        return node(path)?.head.owner.session
    }

    /// Whether someone may hear of a change to a node with that access list.
    package func mayRead(_ acl: ACL, _ identities: [Identity]) -> Bool {
        access.permits(acl, .read, identities)
    }

    /// Whether someone may set the data of a node; false too when there is none.
    package func mayWrite(_ path: String, _ identities: [Identity]) -> Bool {
        guard let node = try? found(path).node else { return false }
        return access.permits(node.head.acl, .write, identities)
    }

    private func found(_ path: String) throws(CoordinationError) -> ZnodeBox {
        if path.isEmpty { return tree.root }  // ZooKeeper keeps the root under that name too.
        guard let path = ZnodePath(path), let box = tree.find(path) else { throw .noNode }
        return box
    }
}
