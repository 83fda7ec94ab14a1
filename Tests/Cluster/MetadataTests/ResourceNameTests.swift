import Configuration
import HashTreeCollections
import Metadata
import Testing
import Vocabulary

struct ResourceNameTests {
    @Test(arguments: [("\u{E9}", "e\u{301}"), ("K", "\u{212A}"), ("\u{37E}", ";"), ("`", "\u{1FEF}")])
    func `equivalent groups share configs until the upgrade is finalized`(first: String, second: String) {
        let (first, second) = (ConfigResource(.group, first), ConfigResource(.group, second))
        var image = ClusterImage()
        image.replay([.configSet(second, name: "a", value: "0"), .configRemoved(first, name: "a")], at: 0)
        #expect(image.configs.isEmpty)
        image.replay(
            [.configSet(first, name: "a", value: "1"), .configSet(second, name: "a", value: "2")], at: 1)
        #expect([first, second].map { image.config($0)["a"] } == ["2", "2"])
        #expect(ClusterImage(snapshot: image.snapshotRecords, at: 1) == image)

        image.replay(
            [
                .featureSet(name: MetadataVersion.feature, level: 3),
                .configSet(second, name: "a", value: "3"),
            ], at: 2)
        #expect([first, second].map { image.config($0)["a"] } == ["2", "3"])
        #expect(ClusterImage(snapshot: image.snapshotRecords, at: 2) == image)
    }

    @Test func `the Kelvin sign does not name topic K`() {
        var image = ClusterImage()
        image.replay(
            [
                .topicCreated(TopicID(high: 1, low: 1), name: "K", at: 0),
                .configSet(.topic("K"), name: "a", value: "1"),
            ], at: 0)
        #expect(image.topic(named: "K") != nil)
        #expect(image.topic(named: "\u{212A}") == nil)
        #expect(image.config(.topic("\u{212A}")).isEmpty)
        #expect(TopicReference.name("K") != .name("\u{212A}"))
    }

    @Test func `a list is split at a comma before a combining mark`() {
        #expect(ConfigDefinition.list("a,\u{301}b") == ["a", "\u{301}b"])
    }
}
