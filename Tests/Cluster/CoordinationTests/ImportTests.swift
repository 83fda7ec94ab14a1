import Testing
import Vocabulary

@testable import Coordination

struct ImportTests {
    private static let lowest: Int64 = 9 << 32
    private static let publish: ImportStep = .publish(count: 5, zxid: lowest)

    private static var nodes: [ArchivedZnode] {
        var nodes = ["/a", "/a/b", "/a/container", "/a/ttl"].map {
            ArchivedZnode(path: $0, zxid: 5 << 32, time: 7)
        }
        nodes[0].childrenCreated = 40
        (nodes[2].owner, nodes[2].childrenCreated) = (ArchivedZnode.containerOwner, 1)
        nodes[3].owner = ArchivedZnode.owner(ttlMs: 1)
        return nodes
    }

    private func staged(_ nodes: [ArchivedZnode] = nodes) throws -> (Station, TestClient) {
        var station = Station()
        let client = try station.connect()
        let steps: [ImportStep] = [
            .begin, .stage([ArchivedZnode(path: "/")], areExisting: true), .stage(nodes, areExisting: false),
        ]
        for step in steps {
            let command = CoordinationCommand.importStep(step, by: client.caller)
            #expect(try CoordinationCommand(decoding: command.encode()) == command)
            try station.run(command)
        }
        return (station, client)
    }

    private func restored(_ coordination: Coordination) throws -> Coordination {
        var (writer, reader) = (SnapshotWriter(coordination), SnapshotReader())
        while let piece = writer.next(maxBytes: 50) { try reader.read(piece) }
        return try reader.finish()
    }

    private func expectRefusal(
        _ error: CoordinationError, _ station: Station, _ client: TestClient, of step: ImportStep = publish
    ) {
        var station = station
        #expect(throws: error) { try station.decide(.importStep(step, by: client.caller)) }
    }

    @Test func `staged znodes are invisible, and snapshots keep them and the zxid shift`() throws {
        var (station, client) = try staged()
        #expect(throws: CoordinationError.noNode) { try station.stat("/a") }
        #expect(station.coordination.nodesDue(at: station.now, limit: 9).isEmpty)
        station.coordination = try restored(station.coordination)
        try station.run(.importStep(Self.publish, by: client.caller))
        #expect(station.coordination.nodesDue(at: station.now, limit: 9) == ["/a/container", "/a/ttl"])
        #expect(try station.stat("/a").cversion == 77 && station.stat("/").pzxid == Self.lowest)
        let copy = try restored(station.coordination)
        #expect(copy.tree == station.coordination.tree && copy.zxidShift == Self.lowest - station.zxid)
    }

    @Test func `decisions see an uncommitted publication`() throws {
        var (station, client) = try staged()
        try station.decide(.importStep(Self.publish, by: client.caller))
        station.zxid += station.coordination.decidedZxidShift
        for path in ["/a", "/a/b"] {
            #expect(throws: CoordinationError.nodeExists) {
                try station.decide(.write(.create(path), by: client.caller))
            }
        }
        expectRefusal(.throttledOp, station, client, of: .begin)
        try station.decide(.write(.delete(path: "/a/b", version: 0), by: client.caller))
        try station.run(.write(.create("/a/n", .persistentSequential), by: client.caller))
        #expect(try station.children("/a", by: client) == ["container", "n0000000040", "ttl"])
        #expect(station.coordination.overlay.isEmpty)
    }

    @Test func `a publication that is lost with the leadership can be repeated`() throws {
        var (station, client) = try staged()
        try station.decide(.importStep(Self.publish, by: client.caller))
        station.resign()
        #expect(station.coordination.decidedZxidShift == 0)
        try station.run(.importStep(.stage(Self.nodes, areExisting: false), by: client.caller))
        try station.run(.importStep(Self.publish, by: client.caller))
        #expect(station.coordination.tree.count == 8)
    }

    @Test func `a path that a client took meanwhile is not overwritten`() throws {
        var (station, client) = try staged()
        try station.decide(.write(.create("/a"), by: client.caller))
        expectRefusal(.nodeExists, station, client)
        station.commit()
        expectRefusal(.nodeExists, station, client)
    }

    @Test func `an import ends with its session, or when another begins`() throws {
        var (station, client) = try staged()
        let other = try station.connect()
        try station.run(.importStep(.begin, by: other.caller))
        expectRefusal(.badVersion, station, client)
        try station.run(.closeSession(id: other.id, broker: nil))
        #expect(station.coordination.staged == nil && station.coordination.zxidShift == 0)
    }

    @Test func `invalid znodes and zxids are not published`() throws {
        var ephemeral = ArchivedZnode(path: "/e")
        ephemeral.owner = 3
        let misplaced = ["/x/orphan", "relative", "/brokers", "/"].map { ArchivedZnode(path: $0) }
        for node in misplaced + [ephemeral, ArchivedZnode(path: "/late", zxid: Self.lowest)] {
            let (station, client) = try staged([node])
            expectRefusal(.badArguments, station, client, of: .publish(count: 2, zxid: Self.lowest))
        }
        let (station, client) = try staged()
        expectRefusal(.badArguments, station, client, of: .publish(count: 5, zxid: .max))
    }

    @Test func `an import needs ADMIN on the root`() throws {
        var (station, client) = try staged()
        _ = try station.setACL("/", [ACLEntry([.read, .create], .anyone)], by: client)
        expectRefusal(.noAuth, station, client)
    }

    @Test func `an export shows neither later writes nor digests without ADMIN`() throws {
        var (station, client) = try staged()
        _ = try station.create(
            "/secret", "x", acl: ACL.readOnly + [ACLEntry(.all, Identity(scheme: "digest", id: "u:h"))],
            by: client)
        var export = TreeExport(station.coordination, zxid: station.zxid)
        _ = try station.create("/later", by: client)
        let page = try ExportPage(decoding: export.next(for: client.identities).encode())
        #expect(page.isLast && page.nodes.map(\.path) == ["/", "/zookeeper", "/zookeeper/quota"])
        #expect(page.denied.map(\.acl) == [[]] && page.denied.map(\.data) == [nil])
    }

    @Test func `the stored form of the steps does not change`() {
        var node = ArchivedZnode(path: "/a", zxid: 1, time: 4)
        (node.mzxid, node.pzxid, node.mtime, node.version, node.aversion, node.childrenCreated) = (
            3, 4, 9, 6, 7, 8
        )
        #expect(
            ImportStep.stage([node], areExisting: true).encode() == [
                2, 1, 2, 47, 97, 0, 0, 2, 4, 6, 8, 10, 12, 14, 16, 0, 1,
            ])
        #expect(ImportStep.publish(count: 1, zxid: 2).encode() == [3, 2, 4])
        #expect(
            CoordinationTransaction.importStep(.begin, session: 9).encode() == [
                0, 6, 0, 0, 0, 0, 0, 0, 0, 9, 1,
            ])
    }
}
