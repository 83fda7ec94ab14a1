import HashTreeCollections
import Metadata
import Testing
import Vocabulary

struct MetadataVersionTests {
    private func update(to level: Int16) -> MetadataCommand {
        .updateFeatures(
            [FeatureUpdate(name: "metadata.version", level: level, allowsDowngrade: level < 2)],
            validateOnly: false)
    }

    @Test func `a level is finalized once every broker supports it, and then keeps old brokers out`() throws {
        var cluster = try Cluster.of(2)
        try cluster.restart(1)
        let refusal = #expect(throws: MetadataError.self) { try cluster.run(update(to: 2)) }
        #expect(refusal?.message.contains("Broker 2") == true)
        try cluster.restart(2)
        try cluster.run(update(to: 2))
        #expect(cluster.image.metadataVersion == .verifiedStorage && cluster.image.history != nil)
        #expect(throws: MetadataError.self) { try cluster.start(2, run: 99) }
        for level: Int16 in [0, 1, MetadataVersion.latest.rawValue + 1] {
            #expect(throws: MetadataError.self) { try cluster.run(update(to: level)) }
        }
    }

    @Test func `nothing new is recorded before finalization`() throws {
        var cluster = try Cluster.of(2)
        try cluster.restart(1, 2)
        try cluster.run(update(to: 1))
        #expect(cluster.image.features.isEmpty)
        #expect(cluster.image.finalizedFeatures.map(\.level) == [1])
        #expect(throws: MetadataError.self) {
            try cluster.run(
                .recordStorageEpoch(1, epoch: cluster.epoch(1), directories: [Cluster.directory(1)]))
        }
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1, 2])]))
        try cluster.fence(2)
        try cluster.fence(1)
        try cluster.restart(2)
        try cluster.run(.electLeaders(nil, unclean: true))
        #expect(try cluster.partition("t").leader == 2)
        #expect(try cluster.partition("t").uncleanEpoch == nil)
    }

    @Test func `storage epochs outlive registrations and snapshots`() throws {
        var cluster = try Cluster.replicated()
        let epoch = cluster.epoch(1)
        try cluster.run(
            .recordStorageEpoch(1, epoch: epoch, directories: [Cluster.directory(1), Cluster.directory(2)]))
        try cluster.restart(1)
        #expect(try cluster.reloadedImage().storageEpochs == [Cluster.directory(1): epoch])
    }

    @Test func `a running broker advances its storage epoch`() throws {
        var cluster = try Cluster.replicated()
        let (epoch, directory) = (cluster.epoch(1), Cluster.directory(1))
        let command = MetadataCommand.advanceStorageEpoch(
            1, epoch: epoch, directories: [directory], to: epoch + 7)
        try cluster.run(MetadataCommand(decoding: command.encode()))
        #expect(cluster.image.storageEpochs == [directory: epoch + 7])
    }
}
