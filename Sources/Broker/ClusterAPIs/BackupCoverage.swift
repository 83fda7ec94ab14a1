import Messages
import Metadata

extension DescribeClusterResponse.BackupCoverage {
    private static let namesMax: Int = 1000

    /// The count includes the topics that the caller may not describe.
    init(_ configs: EffectiveConfigs, _ redactor: TopicRedactor) {
        self.init()
        guard configs.hasRemoteStorage else { return }
        let topics: [String] = configs.image.topicsWithoutBackup
        (hasBackups, uncoveredCount) = (true, Int32(clamping: topics.count))
        uncoveredTopics = Array(topics.lazy.filter(redactor.isVisible).prefix(Self.namesMax))
    }
}
