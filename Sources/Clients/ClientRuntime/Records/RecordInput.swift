package import Client
import Records
import Vocabulary

/// The records on standard input. Lines that are not records are reported by number and skipped.
package struct RecordInput {
    package private(set) var lines: LineReader
    package private(set) var badLines = 0
    package let rejects: RejectedLines?
    /// The line of the last record.
    package private(set) var line: ArraySlice<UInt8> = []
    private let parser: any RecordParser
    private let headers: [RecordToSend.Header]
    private let delayMs: Int64?
    /// Replaces each record's own partition.
    let partition: Int32?
    private var reportedErrors = 0
    private var hasWarnedOfSeconds = false

    private static let reportedErrorsMax = 20

    /// - Parameter headers: added after each record's own.
    /// - Parameter delayMs: schedules each record for this long after it is read, in place of its own delivery time.
    package init(
        lines: LineReader, parser: any RecordParser, headers: [RecordToSend.Header], partition: Int32?,
        delayMs: Int64?, rejects: RejectedLines?
    ) {
        self.delayMs = delayMs
        self.rejects = rejects
        self.lines = lines
        self.parser = parser
        self.headers = headers
        self.partition = partition
    }

    mutating func fill(isInterrupted: Bool) { lines.fill(isInterrupted: isInterrupted) }

    /// The record of the next complete line, whose number is then `lines.number`.
    mutating func next(at time: Timestamp) -> RecordToSend? {
        while true {
            do throws(LineProblem) {
                guard let line = try lines.next(for: parser) else { return nil }
                rejects?.hold(line, number: lines.number)
                guard var record = try parser.record(from: line, at: time) else {
                    if let header = parser.header { rejects?.begin(with: header) }
                    if rejects?.failure != nil { return nil }
                    rejects?.finish(lines.number, isRejected: false)
                    continue
                }
                self.line = line
                record.headers = record.headers.isEmpty ? headers : record.headers + headers
                if let delayMs {
                    let due = Array("\(time.milliseconds + delayMs)".utf8)
                    record.headers.removeAll { $0.keyBytes == DeliverySchedule.header }
                    record.headers.append(.init(keyBytes: DeliverySchedule.header, value: due))
                }
                record.partition = partition ?? record.partition
                warnIfSeconds(record.timestamp)
                return record
            } catch {
                if error.isFatal {
                    lines.stop("line \(lines.number): \(error.message)")
                } else {
                    rejectLine(error.message)
                }
            }
        }
    }

    /// Such a timestamp is valid, but retention would soon delete its record.
    private mutating func warnIfSeconds(_ time: Timestamp) {
        guard (1_000_000_000..<10_000_000_000).contains(time.milliseconds), !hasWarnedOfSeconds else {
            return
        }
        hasWarnedOfSeconds = true
        complain(
            "warning: line \(lines.number): timestamp \(time.milliseconds) is in 1970; timestamps are in milliseconds, not seconds"
        )
    }

    /// Counts the last line as bad.
    mutating func rejectLine(_ reason: String) {
        badLines += 1
        rejects?.finish(lines.number, isRejected: true)
        report("line \(lines.number): \(reason)")
    }

    /// Prints only the first errors, because a wrong option makes one of every line.
    mutating func report(_ error: String) {
        reportedErrors += 1
        if reportedErrors <= Self.reportedErrorsMax { complain("error: \(error)") }
        if reportedErrors == Self.reportedErrorsMax + 1 { complain("further errors are only counted") }
    }
}
