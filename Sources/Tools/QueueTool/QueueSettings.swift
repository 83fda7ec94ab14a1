import CommandSupport
import Configuration
import Metadata
import Shares

/// The values in force of a share group's settings.
struct QueueSettings {
    private let configs: [(name: String, value: String?, isDefault: Bool)]

    /// Nil if the client may not read them.
    init?(of group: String, _ queues: QueueSession) throws {
        guard let configs = try queues.configs(of: ConfigResource(.group, group)) else { return nil }
        self.configs = configs
    }

    var values: [String: String] { configs.reduce(into: [:]) { $0[$1.name] = $1.value } }

    /// Nil if the broker has no such setting.
    subscript(name: String) -> String? { configs.first { $0.name == name }?.value }

    var startsAtOldest: Bool {
        !isChosen(QueueProperties.autoOffsetReset.name)
            || self[QueueProperties.autoOffsetReset.name] == "earliest"
    }

    /// Whether it was set on the group or on the brokers.
    func isChosen(_ name: String) -> Bool { configs.contains { $0.name == name && !$0.isDefault } }
}
