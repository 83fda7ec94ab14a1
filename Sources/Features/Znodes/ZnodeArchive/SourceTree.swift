import Coordination
import Vocabulary

/// The source's znodes while its snapshot and logs are read.
///
/// ZooKeeper keeps writing during a snapshot, so a znode may already show transactions that are replayed later. Replay
/// converges because a create replaces the znode, and no other change depends on whether it was applied before.
struct SourceTree {
    private var nodes: [ExactText: ArchivedZnode] = [:]
    private var ephemerals: [Int64: Set<ExactText>] = [:]
    /// A snapshot's ACL table is written first, and lacks the ACLs that were first used after that.
    private var withoutACL: Set<ExactText> = []

    /// The tree of a ZooKeeper 3.4 that has not written a snapshot yet.
    static var initial: SourceTree {
        var tree = SourceTree()
        for path in ["/", "/zookeeper", "/zookeeper/quota"] { tree.put(ArchivedZnode(path: path)) }
        return tree
    }

    /// Nil for the root.
    static func parent(of path: String) -> ExactText? {
        guard path.utf8.count > 1, let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return nil }
        return slash == path.startIndex ? "/" : String(Substring(path.utf8[..<slash])).exact
    }

    mutating func put(_ node: ArchivedZnode, hasACL: Bool = true) {
        remove(node.path.exact)
        nodes[node.path.exact] = node
        if node.isEphemeral { ephemerals[node.owner, default: []].insert(node.path.exact) }
        if !hasACL { withoutACL.insert(node.path.exact) }
    }

    /// - Parameter parentCounter: the parent's `childrenCreated` afterwards, or -1 in a log from before 3.4.
    mutating func create(_ node: ArchivedZnode, parentCounter: Int32) {
        put(node)
        update(Self.parent(of: node.path)) { parent in
            if parentCounter == -1, node.czxid > parent.pzxid { parent.childrenCreated &+= 1 }
            parent.childrenCreated = max(parent.childrenCreated, parentCounter)
            parent.pzxid = max(parent.pzxid, node.czxid)
        }
    }

    mutating func delete(_ path: String, zxid: Int64) {
        remove(path.exact)
        update(Self.parent(of: path)) { $0.pzxid = max($0.pzxid, zxid) }
    }

    mutating func setData(_ path: String, _ data: [UInt8]?, version: Int32, zxid: Int64, time: Int64) {
        update(path.exact) { ($0.data, $0.version, $0.mzxid, $0.mtime) = (data, version, zxid, time) }
    }

    mutating func setACL(_ path: String, _ acl: ACL, version: Int32) {
        withoutACL.remove(path.exact)
        update(path.exact) { ($0.acl, $0.aversion) = (acl, version) }
    }

    mutating func closeSession(_ id: Int64, zxid: Int64) {
        for path in ephemerals.removeValue(forKey: id) ?? [] { delete(path.text, zxid: zxid) }
    }

    /// Ends all sessions in one more transaction. Znodes without a parent or an ACL are left out, and reported.
    consuming func finish(at zxid: Int64, findings: ImportSource.Findings) throws -> ImportSource {
        guard (0..<ImportStep.zxidMax - (1 << 32)).contains(zxid) else {
            throw ArchiveError("the source's zxid \(zxidText(zxid)) is out of range")
        }
        let total = nodes.count
        for session in Array(ephemerals.keys) { closeSession(session, zxid: zxid + 1) }
        let ephemeralCount = total - nodes.count
        var findings = findings
        var sorted: [ArchivedZnode] = []
        sorted.reserveCapacity(nodes.count)
        for path in nodes.keys.sorted() {
            let hasParent = Self.parent(of: path.text).map { nodes.keys.contains($0) } ?? true
            if hasParent, !withoutACL.contains(path) || path == "/zookeeper/config", let node = nodes[path] {
                sorted.append(node)
            } else {
                findings.losses.append(
                    "\(path) has no \(hasParent ? "ACL" : "parent") and cannot be imported")
                nodes[path] = nil
            }
        }
        guard sorted.first?.path == "/" else { throw ArchiveError("the source has no root znode") }
        return ImportSource(nodes: sorted, zxid: zxid, ephemeralCount: ephemeralCount, findings: findings)
    }

    private mutating func remove(_ path: ExactText) {
        guard let old = nodes.removeValue(forKey: path) else { return }
        if old.isEphemeral { ephemerals[old.owner]?.remove(path) }
        withoutACL.remove(path)
    }

    private mutating func update(_ path: ExactText?, _ change: (inout ArchivedZnode) -> Void) {
        if let path, let index = nodes.index(forKey: path) { change(&nodes.values[index]) }
    }
}
