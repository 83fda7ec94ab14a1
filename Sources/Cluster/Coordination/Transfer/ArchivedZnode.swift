import Vocabulary

/// A znode with everything that is stored about it, as imports and exports carry it. The path is not validated.
package struct ArchivedZnode: Hashable, Sendable {
    package let path: String
    package var data: [UInt8]?
    package var acl: ACL = .open
    package var czxid: Int64
    package var mzxid: Int64
    package var pzxid: Int64
    package var ctime: Int64
    package var mtime: Int64
    package var version: Int32 = 0
    package var aversion: Int32 = 0
    /// The next sequential suffix. ZooKeeper stores it as `cversion`.
    package var childrenCreated: Int32 = 0
    /// See `ZnodeOwner`.
    package var owner: Int64 = 0

    package static let aclEntriesMax: Int = AccessControl.entriesMax
    package static let containerOwner: Int64 = ZnodeOwner.container.bits
    package static func owner(ttlMs: Int64) -> Int64 { ZnodeOwner.ttl(milliseconds: ttlMs).bits }

    package init(path: String, zxid: Int64 = 0, time: Int64 = 0) {
        self.path = path
        (czxid, mzxid, pzxid, ctime, mtime) = (zxid, zxid, zxid, time, time)
    }

    init(_ path: ZnodePath, _ node: Znode) {
        let head = node.head
        self.init(path: path.text, zxid: head.czxid, time: head.ctime)
        (data, acl, owner) = (node.data, head.acl, head.owner.bits)
        (mzxid, pzxid, mtime) = (head.mzxid, head.pzxid, head.mtime)
        (version, aversion, childrenCreated) = (head.version, head.aversion, head.childrenCreated)
    }

    var znode: Znode {
        var head = ZnodeHead(zxid: czxid, at: ctime, owner: ZnodeOwner(bits: owner), acl: acl)
        (head.mzxid, head.pzxid, head.mtime) = (mzxid, pzxid, mtime)
        (head.version, head.aversion, head.childrenCreated) = (version, aversion, childrenCreated)
        return Znode(head, data: data)
    }

    package var isEphemeral: Bool { ZnodeOwner(bits: owner).session != nil }
    package var highestZxid: Int64 { max(czxid, mzxid, pzxid) }
    /// An upper limit for its encoded size.
    package var sizeEstimate: Int { path.utf8.count + (data?.count ?? 0) + 2 * acl.byteCount + 96 }

    /// Only the stat, which `exists` shows to every client.
    package var redacted: ArchivedZnode {
        var copy = self
        (copy.data, copy.acl, copy.owner) = (nil, [], isEphemeral ? owner : 0)
        return copy
    }

    func encode(to out: inout FieldWriter) {
        out.put(path)
        out.put(data: data)
        out.put(acl)
        out.put(zigzag: czxid)
        out.put(zigzag: mzxid &- czxid)
        out.put(zigzag: pzxid &- czxid)
        out.put(zigzag: ctime)
        out.put(zigzag: mtime &- ctime)
        out.put(zigzag: version)
        out.put(zigzag: aversion)
        out.put(zigzag: childrenCreated)
        out.put(zigzag: owner)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        path = try input.string()
        data = try input.data()
        acl = try input.acl()
        let head = try ZnodeHead(from: &input, acl: acl)
        (czxid, mzxid, pzxid, ctime, mtime) = (head.czxid, head.mzxid, head.pzxid, head.ctime, head.mtime)
        (version, aversion, childrenCreated) = (head.version, head.aversion, head.childrenCreated)
        owner = head.owner.bits
    }

    static func list(from input: inout FieldReader) throws(FieldError) -> [ArchivedZnode] {
        var nodes: [ArchivedZnode] = []
        for _ in 0..<(try input.count(itemBytesMin: 12)) { nodes.append(try ArchivedZnode(from: &input)) }
        return nodes
    }
}

extension ZnodePath {
    /// In a subtree that the brokers maintain, which is neither imported nor exported.
    package var isReserved: Bool {
        guard let top = names.first else { return false }
        return top == "brokers" || top == "cluster" || top == "controller" || isWithin(.config)
    }
}
