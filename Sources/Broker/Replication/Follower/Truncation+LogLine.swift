import BrokerRuntime
import Partitions
import Vocabulary

extension Partition.Truncation {
    func logLine(of id: TopicPartition) -> LogLine {
        var fields: [(key: String, value: String)] = [
            ("topic", id.topic), ("partition", "\(id.partition)"), ("from.offset", "\(offsets.upperBound)"),
            ("to.offset", "\(offsets.lowerBound)"), ("high.watermark", "\(highWatermark)"),
            ("records", "\(offsets.upperBound - offsets.lowerBound)"),
        ]
        switch saved {
        case .success(let name): fields.append(("saved.in", name))
        case .failure(let error): fields.append(("not.saved", "\(error)"))
        case nil: break
        }
        if isRefused {
            return LogLine(.error, "Refused to truncate committed records that the leader lacks.", fields)
        }
        if committedCount > 0 {
            return LogLine(.error, "Truncated committed records to match the leader.", fields)
        }
        // The high watermark known here lags the leader's, most of all after a crash.
        if isUnclean {
            return LogLine(.error, "Truncated possibly committed records after an unclean election.", fields)
        }
        if mayBeAcknowledged {
            return LogLine(
                .error,
                "Truncated possibly committed records; a restarted replica was elected while this one was away.",
                fields)
        }
        return LogLine(.info, "Truncated log to match the leader.", fields)
    }
}
