import Coordination

/// A `snapshot.ZXID` file: sessions, the ACL table, znodes, a checksum, and from 3.6 on optional trailers.
struct ZooKeeperSnapshot {
    private(set) var tree: SourceTree = SourceTree()
    /// The snapshot is consistent only once the logs are replayed up to here.
    private(set) var highestZxid: Int64 = 0

    init(_ bytes: [UInt8]) throws {
        var input = JuteReader(bytes[...])
        try input.fileHeader(magic: "ZKSN")
        let sessionCount = try input.count()
        _ = try input.take(12 * sessionCount)
        var acls: [Int64: ACL] = [-1: .open]
        for _ in 0..<(try input.count()) {
            let id = try input.int64()
            acls[id] = try input.acl()
        }
        // The root's path is empty, and a slash ends the list.
        while case let path = try input.string(), path != "/" {
            try readNode(path.isEmpty ? "/" : path, &input, acls: acls)
        }
        let checksum = bytes[..<input.rest.startIndex].adlerChecksum
        guard try input.int64() == checksum, try input.string() == "/" else {
            throw ArchiveError("checksum mismatch")
        }
    }

    private mutating func readNode(_ path: String, _ input: inout JuteReader, acls: [Int64: ACL]) throws {
        var node = ArchivedZnode(path: path)
        node.data = try input.data()
        let acl = acls[try input.int64()]
        node.acl = acl ?? []
        (node.czxid, node.mzxid) = try (input.int64(), input.int64())
        (node.ctime, node.mtime) = try (input.int64(), input.int64())
        (node.version, node.childrenCreated, node.aversion) = try (
            input.int32(), input.int32(), input.int32()
        )
        (node.owner, node.pzxid) = try (input.int64(), input.int64())
        // ZooKeeper 3.5.3 marked a TTL with the sign bit alone.
        if (1...ZnodeKind.ttlMax).contains(node.owner ^ .min) {
            node.owner = ArchivedZnode.owner(ttlMs: node.owner ^ .min)
        }
        highestZxid = max(highestZxid, node.highestZxid)
        tree.put(node, hasACL: acl != nil)
    }
}
