import Configuration
import CoreProperties
import HashTreeCollections
import Testing
import Vocabulary

@testable import Metadata

private let store = [
    NodeProperties.remoteStorageEnable.name: "true", NodeProperties.remoteStorageURL.name: "file:///bucket",
]

extension Cluster {
    fileprivate static func tiered(
        properties: [String: String] = store, level: MetadataVersion = .oldest
    ) throws -> Cluster {
        var cluster = try Cluster.of(2, properties: properties)
        cluster.append([.featureSet(name: MetadataVersion.feature, level: level.rawValue)])
        return cluster
    }

    @discardableResult
    fileprivate mutating func createTiered(_ configs: [(String, String?)] = []) throws -> ErrorCode? {
        try refusal(
            NewTopic(
                name: "t", assignments: [(0, [1, 2])],
                configs: [(TopicProperties.remoteStorageEnable.name, "true")] + configs))?
            .code
    }

    /// Also checks the command's encoding, and that a snapshot keeps the result.
    fileprivate mutating func remote(_ command: RemoteCommand) throws {
        try run(try MetadataCommand(decoding: MetadataCommand.remote(command).encode()))
        #expect(ClusterImage(snapshot: image.snapshotRecords, at: image.lastOffset) == image)
    }

    fileprivate mutating func upload(to end: Offset, in epoch: LeaderEpoch = 0, after previous: ObjectName?)
        throws -> ObjectName
    {
        var manifest = RemoteLogState.Manifest(
            name: ObjectName(
                history: .zero, metadataOffset: image.lastOffset.value, leaderEpoch: epoch, nonce: 1),
            isBackup: false)
        manifest.end = end
        try remote(.commit(try key("t"), epoch, previous: previous, RemoteLogState(manifest: manifest)))
        return manifest.name
    }

    /// - Returns: the pack's offset.
    @discardableResult
    fileprivate mutating func pack(series: Int64 = 0, offset: Int64? = nil, withStaleMember: Bool = false)
        throws -> Int64
    {
        let (key, offset) = (try key("t"), offset ?? image.lastOffset.value)
        var name = ObjectName(history: .zero, metadataOffset: offset, leaderEpoch: 0, nonce: 1)
        name.pack = ObjectName.PackPlace(series: series, position: 3)
        var manifest = RemoteLogState.Manifest(name: name, isBackup: false)
        manifest.end = (image.remote[key]?.end ?? 0) + 10
        manifest.packing = Packing(
            series: series, newestPack: offset,
            tail: Packing.Tail(start: 0, baseOffset: 1, time: 2, oldestPack: 1))
        let state = RemoteLogState(start: image.remote[key]?.start ?? 0, manifest: manifest)
        let previous = image.remote[key]?.manifest?.name
        let epochs: [LeaderEpoch] = withStaleMember ? [0, 5] : [0]
        try remote(
            .commitPack(
                series: series, offset: offset,
                epochs.map { PackedUpload(key, epoch: $0, previous: previous, state: state) })
        )
        #expect(image.remote[key] == state)
        return offset
    }

    fileprivate mutating func attempt(upTo last: RestoreSchedule.Phase) throws -> RestoreSchedule.Point {
        try remote(.beginPoint(nonce: UInt64(image.lastOffset.value)))
        let point = try #require(image.remote.schedule.attempt)
        while let phase = image.remote.schedule.phase, phase != last {
            try remote(.completePhase(id: point.id, phase, image.remote.schedule.pending[0], nil))
        }
        return point
    }
}

struct RemoteControllerTests {
    @Test func `a pack must come before the next restore point`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        let point = try cluster.attempt(upTo: .uploading)
        #expect(throws: MetadataError.self) { try cluster.pack(offset: point.id - 1) }
        try cluster.pack(offset: point.id)
    }

    @Test func `every deletion but an expiry erases the packs that hold its records`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        var (key, pack) = try (cluster.key("t"), cluster.pack())
        try cluster.remote(.expire(key, 0, start: 2))
        #expect(cluster.image.remote.erasedPacks.isEmpty && cluster.image.remote[key]?.start == 2)
        try cluster.remote(.trim(key, 0, start: 4))
        #expect(cluster.image.remote.erasedPacks[0] == pack)
        pack = try cluster.pack()
        try cluster.pack(series: 1000)
        #expect(cluster.image.remote.erasedPacks[0] == pack)
        pack = try cluster.pack(series: 1000, withStaleMember: true)
        #expect(cluster.image.remote.erasedPacks[1000] == pack)
        pack = try cluster.pack(series: 1000)
        var disabled = cluster
        disabled.append([.remote(.log(key, disabled.image.remote[key]?.withoutManifest))])
        try cluster.run(.deleteTopics([.name("t")]))
        #expect(
            cluster.image.remote.erasedPacks[1000] == pack && disabled.image.remote.erasedPacks[1000] == pack)
    }

    @Test func `a default policy that would compact a tiered topic is not stored`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        _ = try cluster.upload(to: 10, after: nil)
        let change = ConfigAlteration(
            resource: .brokerDefault, changes: [("log.cleanup.policy", .set, "compact")])
        try cluster.run(.incrementalAlterConfigs([change], validateOnly: false))
        #expect(cluster.image.config(.brokerDefault)["log.cleanup.policy"] == nil)
    }

    @Test func `tiering needs a store`() throws {
        var plain = try Cluster.tiered(properties: [:])
        #expect(try plain.createTiered() == .invalidConfig)
    }

    @Test(arguments: [
        ["local.retention.ms": "11", "retention.ms": "10"],
        ["local.retention.bytes": "-1", "retention.bytes": "10"],
        ["local.retention.ms": "5", "remote.log.copy.disable": "true"],
        ["cleanup.policy": "compact", "remote.log.copy.disable": "true"],
    ])
    func `contradictory configs are refused`(configs: [String: String]) throws {
        var cluster = try Cluster.tiered()
        #expect(
            try cluster.createTiered(configs.map { ($0, $1) }) == .invalidConfig
                && cluster.createTiered() == nil)
    }

    @Test func `an upload needs the current leader epoch and manifest, and keeps a trim`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        let (key, first) = try (cluster.key("t"), cluster.upload(to: 10, after: nil))
        #expect(throws: MetadataError.self) { try cluster.upload(to: 20, after: nil) }
        try cluster.remote(.trim(key, 0, start: 4))
        try cluster.fence(1)
        #expect(throws: MetadataError.self) { try cluster.upload(to: 20, after: first) }
        _ = try cluster.upload(to: 30, in: 1, after: first)
        #expect(cluster.image.remote[key]?.start == 4 && cluster.image.remote[key]?.end == 30)
        try cluster.remote(.trim(key, 1, start: 30))
        #expect(cluster.image.remote[key] == RemoteLogState(start: 30))
    }

    @Test func `the first marker counts, and a repeated reset forgets nothing more`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        for marker: UInt64 in [7, 8] { try cluster.remote(.markStore(marker)) }
        _ = try cluster.upload(to: 10, after: nil)
        try cluster.remote(.resetStore(7))
        #expect(cluster.image.remote.uploadedPartitions.isEmpty)
        try cluster.remote(.markStore(9))
        _ = try cluster.upload(to: 10, after: nil)
        try cluster.remote(.resetStore(7))
        #expect(
            cluster.image.remote.uploadedPartitions.count == 1 && cluster.image.remote.schedule.marker == 9)
    }

    @Test func `a trim is recorded as a deletion, unless it gives up lost records`() throws {
        var cluster = try Cluster.tiered(level: .safeDefaults)
        try cluster.createTiered()
        let key = try cluster.key("t")
        try cluster.remote(.markStore(7))
        _ = try cluster.upload(to: 10, after: nil)
        try cluster.remote(.trim(key, 0, start: 4))
        #expect(cluster.image.remote.removals(key).deletedUpTo == 4)
        try cluster.remote(.resetStore(7))
        try cluster.remote(.trim(key, 0, start: 8))
        #expect(cluster.image.remote[key]?.start == 8 && cluster.image.remote.removals(key).deletedUpTo == 4)
    }

    @Test func `a reported deletion never moves back, is in snapshots, and ends with its topic`() throws {
        var cluster = try Cluster.tiered(level: .safeDefaults)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1])]))
        let key = try cluster.key("t")
        for offset in [Offset(9), Offset(5)] {
            try cluster.run(
                MetadataCommand(
                    decoding: MetadataCommand.remote(
                        .reportRemovals([(key, LogRemovals(deletedUpTo: offset))])
                    ).encode()))
        }
        #expect(
            ClusterImage(snapshot: cluster.image.snapshotRecords, at: 0).remote.removals(key).deletedUpTo == 9
        )
        cluster.append([.topicDeleted(key.topic)])
        try cluster.remote(.reportRemovals([(key, LogRemovals(deletedUpTo: 10))]))
        #expect(cluster.image.remote.removals(key).deletedUpTo == 0)
    }

    @Test(arguments: [(2, 2), (5, 3), (9, 3), (10, 10)] as [(Int64, Int64)])
    func `a deletion that ends among lost records confirms only those before them`(
        deleted: Int64, confirmed: Int64
    ) throws {
        var cluster = try Cluster.tiered(level: .safeDefaults)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1])]))
        let key = try cluster.key("t")
        for removals in [
            LogRemovals(lost: 7..<9), LogRemovals(lost: 3..<5), LogRemovals(deletedUpTo: Offset(deleted)),
        ] {
            try cluster.run(
                MetadataCommand(decoding: MetadataCommand.remote(.reportRemovals([(key, removals)])).encode())
            )
        }
        #expect(cluster.image.remote.removals(key).confirmedStart.value == confirmed)
    }

    @Test func `after a reset, the longest replica stays until the bucket has its records again`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        let key = try cluster.key("t")
        try cluster.remote(.markStore(7))
        let lost = try cluster.upload(to: 10, after: nil)
        try cluster.remote(.resetStore(7))
        #expect(cluster.image.reuploadHolders(of: key)?.brokers == [1, 2])
        try cluster.remote(.reportStart(key, 2, 5))
        #expect(try cluster.reloadedImage().reuploadHolders(of: key)?.brokers == [1])
        let move = MetadataCommand.reassignPartitions(
            [Reassignment(topic: "t", partition: 0, replicas: [2])], allowsFactorChange: true)
        try cluster.remote(.finishReupload(key, 0, manifest: lost))
        try cluster.run(move)
        #expect(try cluster.partition("t").replicas == [1, 2])
        let uploaded = try cluster.upload(to: 10, after: nil)
        try cluster.remote(.finishReupload(key, 0, manifest: uploaded))
        try cluster.run(move)
        #expect(try cluster.partition("t").replicas == [2])
    }

    @Test func `a leader change fails a restore point that is taking its offsets`() throws {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        _ = try cluster.attempt(upTo: .data)
        try cluster.fence(1)
        #expect(cluster.image.remote.schedule.phase == nil && cluster.image.remote.schedule.problem != nil)
    }

    @Test
    func `a partial point keeps the last complete one, and accepts a first upload that began before it`()
        throws
    {
        var cluster = try Cluster.tiered()
        try cluster.createTiered()
        let complete = try cluster.attempt(upTo: .writing)
        try cluster.remote(.finishPoint(id: complete.id, digest: .zero))
        var manifest = RemoteLogState.Manifest(
            name: ObjectName(
                history: .zero, metadataOffset: cluster.image.lastOffset.value, leaderEpoch: 0, nonce: 1),
            isBackup: true)
        manifest.end = 10
        for _ in 0..<2 {
            let point = try cluster.attempt(upTo: .writing)
            try cluster.remote(.finishPoint(id: point.id, digest: .zero, RestoreSchedule.Shortfall(["t-0"])))
            #expect(
                cluster.image.remote.schedule.newest?.id == point.id
                    && cluster.image.remote.schedule.completeID == complete.id)
        }
        var overtaken = cluster
        let last = try overtaken.attempt(upTo: .writing)
        try overtaken.remote(.finishPoint(id: last.id, digest: .zero))
        #expect(overtaken.image.remote.schedule.partial == nil)
        let commit = RemoteCommand.commit(
            try cluster.key("t"), 0, previous: nil, RemoteLogState(manifest: manifest))
        #expect(throws: MetadataError.self) { try overtaken.remote(commit) }
        try cluster.remote(commit)
    }

    @Test func `a cluster tells its own failed attempts from a clone's points`() throws {
        var cluster = try Cluster.tiered()
        var names: [String] = []
        for _ in 0..<20 {
            let point = try cluster.attempt(upTo: .writing)
            try cluster.remote(.failPoint(id: point.id, reason: "timeout", isForked: false))
            names.append(point.name)
            let schedule = cluster.image.remote.schedule
            #expect(
                names.allSatisfy { !schedule.isForeign($0) }
                    && schedule.isForeign(sortableText(point.id + 1) + "-" + String(point.nonce, radix: 16)))
        }
    }

    @Test func `an interrupted restore can be repeated, and a recovery gives up its sources`() throws {
        var cluster = try Cluster.tiered()
        let id = UUID128(high: 5, low: 6)
        let state = PartitionState(
            replicas: [7, 8, 9], directories: [.zero, .zero, .zero], isr: [], leader: .none)
        let records: [MetadataRecord] = [
            .remote(.source(RemoteSource(history: id, url: nil, point: "p"))),
            .topicCreated(id, name: "old", at: 0),
            .partitionCreated(TopicIDPartition(topic: id, partition: 0), state),
        ]
        try cluster.remote(.restore(id, records, isLast: false))
        #expect(try cluster.createTiered() == .policyViolation)
        #expect(throws: MetadataError.self) { try cluster.remote(.restore(.zero, [], isLast: true)) }
        try cluster.remote(.restore(id, records, isLast: true))
        #expect(try cluster.partition("old").replicas.sorted() == [1, 2] && cluster.createTiered() == nil)
        try cluster.remote(.ownSources)
        cluster.append(cluster.image.remote.records(leaving: .zero))
        #expect(cluster.image.remote.sources.map(\.isOwned) == [false, false])
    }
}
