import Metadata
import Vocabulary

/// Reads `KAFKA_CREATE_TOPICS`: a list of `NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY] [--config=KEY=VALUE ...]`.
enum TopicVariables {
    /// A malformed entry gets only a warning, because most images ignore the variable.
    static func read(_ name: String, _ variables: inout EnvironmentVariables, _ properties: inout Properties)
        -> [NewTopic]
    {
        let given =
            variables.take(name + "_SEPARATOR").map { Properties.unquoted($0.value) } ?? ","
        guard let variable = variables.take(name) else { return [] }
        // The separator may be a line break in the shell's notation.
        let separators = given.hasPrefix("$'") ? "" : given
        var topics: [NewTopic] = []
        for entry in Properties.unquoted(variable.value).split(whereSeparator: {
            $0.isNewline || separators.contains($0)
        }) {
            let words = entry.split(whereSeparator: \.isWhitespace).map(String.init)
            if words.isEmpty { continue }
            // The comma of "compact,delete" does not begin another topic.
            if ["compact", "delete"].contains(entry), let last = topics.last?.configs.last,
                last.name == "cleanup.policy"
            {
                topics[topics.count - 1].configs.removeLast()
                topics[topics.count - 1].configs.append((last.name, "\(last.value ?? ""),\(entry)"))
                continue
            }
            guard let topic = topic(words) else {
                properties.warn(
                    variable.name,
                    "'\(entry)' is not created; write NAME:PARTITIONS:REPLICAS, such as orders:3:1")
                continue
            }
            if !topics.contains(where: { $0.name == topic.name }) { topics.append(topic) }
        }
        return topics
    }

    private static func topic(_ words: [String]) -> NewTopic? {
        let fields = words[0].exact.split(separator: ":", omittingEmptySubsequences: false)
        func field(_ index: Int) -> String? {
            index < fields.count && !fields[index].isEmpty ? fields[index] : nil
        }
        guard TopicName.problem(fields[0]) == nil,
            let partitions = Int32(field(1) ?? "-1"),
            let replicas = Int16(field(2) ?? "-1"), partitions != 0, replicas != 0
        else { return nil }
        var topic = NewTopic(name: fields[0], partitionCount: partitions, replicationFactor: replicas)
        if let policy = field(3) { topic.configs.append(("cleanup.policy", policy)) }
        for word in fields.dropFirst(4) + words.dropFirst() where word != "--config" {
            let parts = String(word.trimmingPrefix("--config=")).exact.split(separator: "=", maxSplits: 1)
            guard parts.count == 2 else { return nil }
            topic.configs.append((parts[0], parts[1]))
        }
        return topic
    }
}
