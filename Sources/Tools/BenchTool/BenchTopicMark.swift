import Admin
import CommandSupport
import Messages

/// Tells the topics that `bench` has created from those of applications.
///
/// Kafka has no labels for topics. So the mark is an unusual value, near the default, of a config that every
/// compatible broker accepts and that only compaction reads.
enum BenchTopicMark {
    static let config: (name: String, value: String) = ("delete.retention.ms", "86400073")

    private static let topicsPerRequest: Int = 1000

    /// Includes the topics whose configs the user may not read.
    static func unmarked(of names: [String], _ session: AdminSession) throws -> [String] {
        try names.chunks(of: topicsPerRequest).flatMap { chunk in
            try session.call(AdminRequests.describeTopicConfigs(chunk, keys: [config.name])).results.filter {
                result in
                !result.configs.contains { $0.name == config.name && $0.value == config.value }
            }.map(\.resourceName)
        }
    }
}
