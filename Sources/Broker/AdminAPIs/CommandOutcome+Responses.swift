import Metadata
import Replicas
import Vocabulary

extension MetadataError {
    /// For an error that the dispatcher reports.
    init(_ code: ErrorCode) { self.init(code, code.name) }
}

extension CommandOutcome {
    /// The error of a command that did not produce the expected result.
    var failure: MetadataError {
        guard let error else { invariantFailed("unexpected response to a command: \(self)") }
        return error
    }

    /// The results of a command about partitions, or its error for each partition in `asked`.
    func resultsByTopic(for asked: [TopicPartition]) -> [(topic: String, results: [PartitionAnswer])] {
        let results: [PartitionAnswer]
        if case .done(.partitionsAnswered(let answered)) = self {
            results = answered
        } else {
            results = asked.map { PartitionAnswer(topic: $0.topic, partition: $0.partition, error: failure) }
        }
        let byTopic = Dictionary(grouping: results, by: \.topic.exact)
        return byTopic.keys.sorted().map { ($0.text, byTopic[$0]!) }
    }
}
