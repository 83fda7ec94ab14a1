import Coordination

/// One transaction of ZooKeeper's log. The tree digest that follows it from 3.6 on is ignored.
struct LoggedTransaction {
    private enum Kind: Int32 {
        case closeSession = -11
        case createSession = -10
        case error = -1
        case create = 1
        case delete = 2
        case setData = 5
        case setACL = 7
        case check = 13
        case multi = 14
        case create2 = 15
        case reconfig = 16
        case createContainer = 19
        case deleteContainer = 20
        case createTTL = 21
    }

    let zxid: Int64
    private let session: Int64
    private let time: Int64
    private let type: Int32
    private let body: ArraySlice<UInt8>

    init(_ bytes: ArraySlice<UInt8>) throws {
        var input = JuteReader(bytes)
        session = try input.int64()
        _ = try input.int32()
        (zxid, time, type) = try (input.int64(), input.int64(), input.int32())
        body = input.rest
    }

    func apply(to tree: inout SourceTree) throws {
        guard type == Kind.multi.rawValue else { return try apply(type, body, to: &tree) }
        var input = JuteReader(body)
        var parts: [(type: Int32, body: ArraySlice<UInt8>)] = []
        for _ in 0..<(try input.count()) { parts.append(try (input.int32(), input.buffer() ?? [])) }
        // A failed multi is logged with the operations that preceded the failure.
        if parts.contains(where: { $0.type == Kind.error.rawValue }) { return }
        for part in parts { try apply(part.type, part.body, to: &tree) }
    }

    private func apply(_ type: Int32, _ body: ArraySlice<UInt8>, to tree: inout SourceTree) throws {
        var input = JuteReader(body)
        let kind = Kind(rawValue: type)
        switch kind {
        case .create, .create2, .createContainer, .createTTL:
            var node = ArchivedZnode(path: try input.string(), zxid: zxid, time: time)
            (node.data, node.acl) = try (input.data(), input.acl())
            if kind == .create || kind == .create2, try input.boolean() { node.owner = session }
            let counter = input.rest.isEmpty ? -1 : try input.int32()
            if kind == .createContainer { node.owner = ArchivedZnode.containerOwner }
            if kind == .createTTL { node.owner = ArchivedZnode.owner(ttlMs: try input.int64()) }
            tree.create(node, parentCounter: counter)
        case .delete, .deleteContainer: tree.delete(try input.string(), zxid: zxid)
        case .setData, .reconfig:
            try tree.setData(input.string(), input.data(), version: input.int32(), zxid: zxid, time: time)
        case .setACL: try tree.setACL(input.string(), input.acl(), version: input.int32())
        case .closeSession:
            for path in closedEphemerals { tree.delete(path, zxid: zxid) }
            tree.closeSession(session, zxid: zxid)
        case .createSession, .error, .check: break
        case .multi, nil: throw ArchiveError("transaction \(zxidText(zxid)) has the unknown type \(type)")
        }
    }

    /// Listed from 3.6 on, unless that is disabled. The body is otherwise empty or a digest, which is no list of paths.
    private var closedEphemerals: [String] {
        var input = JuteReader(body)
        var paths: [String] = []
        for _ in 0..<((try? input.count()) ?? 0) {
            guard let path = try? input.string(), path.utf8.first == UInt8(ascii: "/") else { return [] }
            paths.append(path)
        }
        return paths
    }
}
