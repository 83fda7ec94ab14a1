import Configuration
import HashTreeCollections
import Metadata
import Vocabulary

extension ClusterImage {
    func names(ofTopics ids: [TopicID]) -> Set<ExactText> {
        Set(Set(ids).compactMap { topic($0)?.name.exact })
    }

    /// Changes when one of the topics is created, deleted or gets partitions. It is stored, so it must be the same in
    /// every process.
    func hash(ofTopics names: Set<ExactText>) -> Int64 {
        var sum: UInt64 = 0
        for name in names {
            guard let topic = topic(named: name.text) else { continue }
            var hash: UInt64 = 0xcbf2_9ce4_8422_2325 ^ UInt64(topic.partitionCount)
            for byte in "\(topic.id)".utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
            sum &+= hash
        }
        return Int64(bitPattern: sum)
    }

    /// Nil unless the config is set on the group itself.
    func number<Value>(_ setting: Setting<Value>, ofGroup id: String) -> Value? {
        config(ConfigResource(.group, id))[setting.name].map(setting.value)
    }
}
