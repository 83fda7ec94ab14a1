import HashTreeCollections
import Metadata
import Testing
import Vocabulary

struct MirrorConfigTests {
    @Test(arguments: [MirrorConfig.source, MirrorConfig.promoted])
    func `a mirror config needs a level that every broker understands`(name: String) throws {
        var cluster = try Cluster.of(1)
        try cluster.restart(1)
        func create(at level: MetadataVersion) throws -> Bool {
            let update = FeatureUpdate(
                name: MetadataVersion.feature, level: level.rawValue, allowsDowngrade: false)
            try cluster.run(.updateFeatures([update], validateOnly: false))
            var topic = NewTopic(name: "t", assignments: [(0, [1])])
            topic.configs = [(name, "cluster/topic")]
            _ = try? cluster.create(topic)
            return cluster.image.topicIDs["t"] != nil
        }
        #expect(try !create(at: .security))
        #expect(try create(at: .rolesAndMirrors))
    }

    @Test(arguments: [MirrorConfig.faults, MirrorConfig.sourceGeneration])
    func `what a mirror has checked is stored only at a level that knows it`(name: String) throws {
        var cluster = try Cluster.of(1)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1])]))
        for level in [MetadataVersion.electionReasons, .mirrorFaults] {
            cluster.append([.featureSet(name: MetadataVersion.feature, level: level.rawValue)])
            let refusal = try cluster.set(.topic("t"), name, "value")?.code
            #expect(refusal == (level == .mirrorFaults ? nil : .unsupportedVersion))
        }
    }
}
