import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// Passes on another parser's records, and warns if their own timestamps are beyond the topic's retention. The broker
/// acknowledges such records and deletes them at its next check.
final class TimestampWatch: RecordParser {
    private let parser: any RecordParser
    private var ageMaxMs: Int64 = 0

    init(_ parser: any RecordParser) { self.parser = parser }

    func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend? {
        guard let record = try parser.record(from: line, at: time) else { return nil }
        if record.timestamp.milliseconds >= 0 {
            ageMaxMs = max(ageMaxMs, time.milliseconds - record.timestamp.milliseconds)
        }
        return record
    }

    /// Call it after producing, which may have created the topic.
    func warnIfExpired(in topic: String, _ connection: ConnectionOptions) throws {
        guard ageMaxMs > 0, let retention = TopicRetention(of: topic, try AdminSession(connection)),
            retention.keepsProducerTimestamps, ageMaxMs > retention.ageMs
        else { return }
        complain(
            "warning: some records are older than retention.ms=\(retention.ageMs) of \(topic), and may be deleted at once; "
                + "raise it, or pass --ignore timestamp")
    }
}
