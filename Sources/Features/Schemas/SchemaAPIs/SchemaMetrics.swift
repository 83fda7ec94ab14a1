package import BrokerRuntime
import Synchronization
package import Vocabulary

/// The metrics of the schema registry and of validation.
package final class SchemaMetrics: Sendable {
    package struct Values: Sendable {
        package var schemas: Int = 0
        package var subjects: Int = 0
        package var ignoredRecords: Int = 0
        package var isFailing: Bool = false
        /// By topic: a part of a schema that validation cannot check.
        package var unenforced: [String: String] = [:]
        /// By topic. Beyond the limit, under the empty name.
        package fileprivate(set) var violations: [String: (count: Int, line: RepeatedLine)] = [:]
    }

    private static let topicsMax: Int = 10_000
    private let values: Mutex<Values> = Mutex(Values())

    package var current: Values { values.withLock { $0 } }

    package func update(_ change: (inout Values) -> Void) { values.withLock { change(&$0) } }

    /// - Returns: the topic's total, if a log line is due.
    package func addViolations(_ count: Int, in topic: String, at now: Instant) -> Int? {
        values.withLock {
            let key = $0.violations[topic] != nil || $0.violations.count < Self.topicsMax ? topic : ""
            var entry = $0.violations[key] ?? (0, RepeatedLine())
            entry.count += count
            let isDue = entry.line.occurred(at: now) != nil
            $0.violations[key] = entry
            return isDue ? entry.count : nil
        }
    }
}
