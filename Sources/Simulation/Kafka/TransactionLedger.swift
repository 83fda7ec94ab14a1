import Vocabulary

/// What producers did in transactions, and what readers of committed records were shown: all of a transaction or nothing, and each line's
/// numbers once.
///
/// A line is what a program that reads, processes and writes works off: its next number is the offset that was committed with the last one.
package struct TransactionLedger {
    struct Attempt {
        let line: Int32
        let number: Int64
        /// One for each record.
        let values: [Int64]
        /// Nil: nobody was told.
        var isCommitted: Bool?
    }

    static let rule = "transactions are atomic and process each input exactly once"

    private var attempts: [Attempt] = []
    private var attemptOf: [Int64: Int] = [:]
    private var seen: [Int32: [Int64: Int64]] = [:]
    private(set) var committedCount = 0

    package init() {}

    mutating func begin(_ line: Int32, _ number: Int64, values: [Int64]) -> Int {
        for value in values { attemptOf[value] = attempts.count }
        attempts.append(Attempt(line: line, number: number, values: values))
        return attempts.count - 1
    }

    /// - Returns: what is wrong, in words.
    mutating func ended(_ attempt: Int, isCommitted: Bool) -> String? {
        if let before = attempts[attempt].isCommitted, before != isCommitted { return "attempt \(attempt) was committed and aborted" }
        if isCommitted, attempts[attempt].isCommitted == nil { committedCount += 1 }
        attempts[attempt].isCommitted = isCommitted
        return nil
    }

    /// A reader of committed records was shown it.
    mutating func read(_ value: Int64, at offset: Int64, of partition: Int32) -> String? {
        guard let attempt = attemptOf[value] else { return "partition \(partition) has a record at \(offset) that was never produced" }
        if attempts[attempt].isCommitted == false { return "attempt \(attempt) was aborted, but its record at \(partition):\(offset) is visible" }
        if let before = seen[partition]?.updateValue(value, forKey: offset), before != value { return "partition \(partition) had another record at \(offset)" }
        if seen[partition] == nil { seen[partition] = [offset: value] }
        return nil
    }

    /// All transactions are over, and everything was read again from the beginning.
    /// - Parameters:
    ///   - found: values by partition and offset.
    ///   - next: how far each line was committed.
    func check(_ found: [Int32: [Int64: Int64]], next: [Int32: Int64]) -> String? {
        for (partition, records) in seen.sorted(by: { $0.key < $1.key }) {
            for (offset, value) in records.sorted(by: { $0.key < $1.key }) where found[partition]?[offset] != value {
                return "partition \(partition) lost the record at \(offset) after it was read"
            }
        }
        var shown: [Int: Int] = [:]
        var places: Set<Int64> = []
        for (partition, records) in found.sorted(by: { $0.key < $1.key }) {
            for (offset, value) in records.sorted(by: { $0.key < $1.key }) {
                guard let attempt = attemptOf[value] else { return "partition \(partition) has a record at \(offset) that was never produced" }
                guard places.insert(value).inserted else { return "a record of attempt \(attempt) is duplicated" }
                shown[attempt, default: 0] += 1
            }
        }
        var done: [Int32: Set<Int64>] = [:]
        for (index, attempt) in attempts.enumerated() {
            let count = shown[index] ?? 0
            if count > 0, count < attempt.values.count { return "attempt \(index) is partly visible: \(count) of \(attempt.values.count) records" }
            if let isCommitted = attempt.isCommitted, isCommitted != (count > 0) {
                return "attempt \(index) was \(isCommitted ? "committed" : "aborted"), and \(count) of its records are visible"
            }
            if count > 0, !done[attempt.line, default: []].insert(attempt.number).inserted { return "offset \(attempt.number) of input \(attempt.line) was processed twice" }
        }
        for (line, next) in next.sorted(by: { $0.key < $1.key }) {
            let numbers = done[line] ?? []
            if numbers != Set(0..<next) {
                return "input \(line) is committed up to \(next), but offsets \(numbers.symmetricDifference(0..<next).sorted().prefix(5)) are missing or unexpected"
            }
        }
        return nil
    }
}
