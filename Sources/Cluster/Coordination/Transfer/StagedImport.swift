import HashTreeCollections
import Vocabulary

/// The znodes of an unfinished import. They are replicated, invisible to clients, and discarded with their session.
struct StagedImport: Sendable {
    /// An existing znode and the imported subtrees that become its children.
    struct Attachment {
        let path: ZnodePath
        /// That znode as the source has it.
        let source: Znode
        let subtrees: [(name: ExactText, box: ZnodeBox)]

        /// The existing znode after the import. A root that no client has changed takes the source's data and ACL.
        func merged(into existing: ZnodeHead, data: [UInt8]?, zxid: Int64) -> (
            head: ZnodeHead, data: [UInt8]?
        ) {
            var head = existing
            let created = head.childrenCreated &+ Int32(truncatingIfNeeded: subtrees.count)
            head.childrenCreated = max(created, source.head.childrenCreated)
            if !subtrees.isEmpty { head.pzxid = zxid }
            guard path.isRoot, head.version == 0, head.aversion == 0 else { return (head, data) }
            (head.acl, head.aversion) = (source.head.acl, source.head.aversion)
            guard source.head.version != 0 else { return (head, data) }
            (head.version, head.mzxid, head.mtime) = (source.head.version, zxid, source.head.mtime)
            return (head, source.data)
        }
    }

    let session: Int64
    /// Nil until the root is staged.
    private(set) var tree: ZnodeTree?
    private(set) var highestZxid: Int64 = 0
    private var existing: TreeSet<ExactText> = []

    init(session: Int64) { self.session = session }

    func isExisting(_ path: ZnodePath) -> Bool { existing.contains(path.key) }

    /// - Returns: false if the node is a duplicate or has no valid place. Publishing checks the count.
    mutating func add(_ node: ArchivedZnode, isExisting: Bool) -> Bool {
        guard let path = ZnodePath(node.path), !path.isReserved, !node.isEphemeral, tree?.find(path) == nil
        else { return false }
        var node = node
        if isExisting { node.owner = 0 }
        if let parent = path.parent {
            guard isExisting ? self.isExisting(parent) : tree?.find(parent) != nil else { return false }
            tree?.insert(path, node.znode)
        } else {
            guard isExisting else { return false }
            tree = ZnodeTree(root: node.znode)
        }
        if isExisting { existing.insert(path.key) }
        highestZxid = max(highestZxid, node.highestZxid)
        return true
    }

    /// Sorted by path. The root is always one, for its counter, data and ACL.
    var attachments: [Attachment] {
        existing.sorted().compactMap { key in
            guard let path = ZnodePath(key.text), let source = tree?.find(path)?.node else {
                invariantFailed("\(key) is not staged")
            }
            var subtrees: [(name: ExactText, box: ZnodeBox)] = []
            for (name, box) in source.children where !isExisting(path.appending(name)) {
                subtrees.append((name, box))
            }
            return subtrees.isEmpty && !path.isRoot
                ? nil : Attachment(path: path, source: source, subtrees: subtrees)
        }
    }
}
