package import Messages

/// The configs that decide when a topic's records are deleted. `Int64.max` stands for no limit.
package struct TopicRetention: Equatable {
    /// Kafka's and Needletail's built-in retention.ms.
    package static let defaultAgeMs: Int64 = 604_800_000
    /// Without share.retention.max.ms, unfinished tasks outlive retention.ms by this.
    private static let taskGraceMs: Int64 = 14 * 86_400_000

    private var configs: [String: String]

    package init(_ described: [DescribeConfigsResponse.DescribeConfigsResourceResult]) {
        configs = described.reduce(into: [:]) { $0[$1.name] = $1.value }
    }

    mutating func set(_ name: String, to value: String?) { configs[name] = value }

    package var compacts: Bool { text("cleanup.policy").split(separator: ",").contains("compact") }
    package var isTiered: Bool { text("remote.storage.enable").lowercased() == "true" }
    /// Without it, the broker turns tiering off only if that loses nothing.
    package var deletesRemoteOnDisable: Bool { text("remote.log.delete.on.disable").lowercased() == "true" }
    package var bytes: Int64 { limit("retention.bytes") }
    package var ageMs: Int64 { limit("retention.ms") }
    /// For a share group's unfinished tasks.
    package var taskAgeMs: Int64 {
        guard let age = Int64(text("share.retention.max.ms")), age >= 0 else {
            return min(ageMs, .max - Self.taskGraceMs) + Self.taskGraceMs
        }
        return max(ageMs, age)
    }

    /// A new record with an older timestamp is acknowledged, and then deleted at the next retention check.
    package var newRecordAgeMs: Int64 { text("message.timestamp.type") == "LogAppendTime" ? .max : ageMs }

    private func text(_ name: String) -> String { configs[name]?.filter { !$0.isWhitespace } ?? "" }

    private func limit(_ name: String) -> Int64 {
        let deletes: Bool = text("cleanup.policy").split(separator: ",").contains("delete")
        guard deletes, let value = Int64(text(name)), value >= 0 else { return .max }
        return value
    }
}
