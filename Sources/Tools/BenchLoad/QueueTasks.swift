package import Client
import ClientRuntime
import Vocabulary

/// Generates the tasks of a queue benchmark.
package struct QueueTasks {
    package static let scheduleHeader: String = "needletail.deliver-at"

    private let value: [UInt8]
    private let dueMs: ClosedRange<Int64>?
    private var remainingCount: Int
    private var random: SeededGenerator

    /// - Parameter dueMs: each task gets a random time in this range, so neighbours in the log are due far apart.
    package init(count: Int, recordBytes: Int, dueMs: ClosedRange<Int64>?) {
        var random = SeededGenerator(seed: 1)
        value = PayloadKind.random.fill(recordBytes, using: &random)
        (self.dueMs, self.random, remainingCount) = (dueMs, random, count)
    }

    /// About 4 MB of them. Empty at the end.
    package mutating func next() -> [RecordToSend] {
        let count = min(remainingCount, max(1, (4 << 20) / (value.count + 100)))
        remainingCount -= count
        let plain = RecordToSend(value: value, timestamp: wallClock())
        guard let dueMs else { return Array(repeating: plain, count: count) }
        return (0..<count).map { _ in
            var (record, due) = (plain, Int64.random(in: dueMs, using: &random))
            record.headers = [RecordToSend.Header(key: Self.scheduleHeader, value: Array(String(due).utf8))]
            due = due.bigEndian
            withUnsafeBytes(of: due) { record.value?.replaceSubrange(0..<8, with: $0) }
            return record
        }
    }
}
