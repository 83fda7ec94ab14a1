import Admin
import Client
import Messages

/// The configs that decide when a topic's records are deleted. `Int64.max` stands for no limit.
package struct TopicRetention {
    private var configs: [String: String]

    package static let names: Set<String> = [
        "cleanup.policy", "retention.ms", "retention.bytes", "share.retention.max.ms",
        "remote.storage.enable",
    ]

    /// Nil if the user may not read the topic's configs, or the cluster does not respond soon.
    package init?(of topic: String, _ session: AdminSession) {
        session.outageTimeoutMs = TopicBacklogs.timeoutMs
        defer { session.outageTimeoutMs = nil }
        let request = AdminRequests.describeTopicConfigs([topic])
        guard let result = session.callIfReachable(request, to: .controller, versionMax: .max)?.results.first,
            result.errorCode == 0
        else { return nil }
        configs = result.configs.reduce(into: [:]) { $0[$1.name] = $1.value }
    }

    package mutating func set(_ name: String, to value: String) { configs[name] = value }

    package var compacts: Bool { configs["cleanup.policy"]?.contains("compact") == true }
    package var isTiered: Bool { configs["remote.storage.enable"]?.trimmingBlanks.lowercased() == "true" }
    package var keepsProducerTimestamps: Bool { configs["message.timestamp.type"] != "LogAppendTime" }
    package var bytes: Int64 { limit("retention.bytes") }
    package var ageMs: Int64 { limit("retention.ms") }
    /// For a share group's unfinished tasks.
    var taskAgeMs: Int64 { max(ageMs, number("share.retention.max.ms") ?? 0) }

    private func number(_ name: String) -> Int64? { configs[name].flatMap { Int64($0.trimmingBlanks) } }

    private func limit(_ name: String) -> Int64 {
        guard configs["cleanup.policy"]?.contains("delete") == true, let value = number(name), value >= 0
        else { return .max }
        return value
    }
}
