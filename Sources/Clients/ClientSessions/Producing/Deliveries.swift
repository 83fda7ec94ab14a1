import Client
package import Vocabulary

package struct StoredRecord: Sendable {
    package let place: TopicPartition
    /// -1 if the broker has recognized a retry without telling the offset.
    package let offset: Int64
}

/// Tracks a producer's unfinished records, and completes the sends and flushes that wait for them.
final class Deliveries {
    /// Consecutive records of one submitter share an id, so that a record costs no entry of its own.
    private final class Run {
        let submitter: Submitter?
        let receipt: ReceiptUse?
        let finish: Completion<StoredRecord>?
        var openCount: Int = 0

        init(_ submitter: Submitter?, _ receipt: ReceiptUse?, _ finish: Completion<StoredRecord>?) {
            (self.submitter, self.receipt, self.finish) = (submitter, receipt, finish)
        }
    }

    private static let warningMs: Int64 = 1000

    /// Of any record since `forgetFailures`.
    private(set) var firstFailure: SessionError?
    var failures: FlushFailures
    private let reports: SessionReports
    private let timeoutMs: Int64
    private var runs: [Int: Run] = [:]
    private var lastID: Int = 0
    /// No earlier run is open.
    private var firstID: Int = 1
    /// The last run, if more records may join it.
    private var growing: Run?
    private var flushes: [(lastID: Int, finish: () -> Void)] = []
    private var nextWarning: Instant = .distantPast

    init(timeoutMs: Int64, _ reports: SessionReports) {
        (self.timeoutMs, self.reports, failures) = (timeoutMs, reports, FlushFailures(keptMs: timeoutMs))
    }

    var isEmpty: Bool { runs.isEmpty }
    var isFlushing: Bool { !flushes.isEmpty }

    func nextID(for submitter: Submitter?, isAlone: Bool) -> Int {
        !isAlone && growing != nil && growing?.submitter === submitter ? lastID : lastID + 1
    }

    func open(_ id: Int, _ submitter: Submitter?, _ receipt: ReceiptUse?, _ finish: Completion<StoredRecord>?)
    {
        if id == lastID, let growing { return growing.openCount += 1 }
        let run = Run(submitter, receipt, finish)
        (runs[id], run.openCount, lastID, growing) = (run, 1, id, finish == nil ? run : nil)
    }

    func flush(then finish: @escaping () -> Void) {
        growing = nil
        if isEmpty { finish() } else { flushes.append((lastID, finish)) }
    }

    func forgetFailures() { (firstFailure, failures) = (nil, FlushFailures(keptMs: timeoutMs)) }

    func finish(_ report: Producer.Report, at now: Instant) {
        var index = 0
        while index < report.ids.count {
            let id = report.ids[index]
            let count = report.ids[index...].prefix { $0 == id }.count
            let stored = StoredRecord(
                place: report.place,
                offset: report.baseOffset < 0 ? -1 : report.baseOffset.value + Int64(index))
            finish(
                id, count: count,
                report.error.map { .failure(.partition(report.place, $0)) } ?? .success(stored), at: now)
            index += count
        }
    }

    func failAll(_ error: SessionError, at now: Instant) {
        firstFailure = firstFailure ?? error
        for (id, run) in runs.sorted(by: { $0.key < $1.key }) {
            finish(id, count: run.openCount, .failure(error), at: now)
        }
    }

    func finish(_ id: Int, count: Int, _ result: Result<StoredRecord, SessionError>, at now: Instant) {
        guard let run = runs[id], run.openCount >= count else { invariantFailed("a record has ended twice") }
        if case .failure(let error) = result {
            firstFailure = firstFailure ?? error
            reports.count(.recordsFailed, count)
            if let submitter = run.submitter {
                failures.add(error, of: submitter, receipt: run.receipt, at: now)
            }
            if run.submitter != nil, now >= nextWarning {
                nextWarning = now.adding(milliseconds: Self.warningMs)
                reports.warn(.recordsFailed(error))
            }
        } else {
            reports.count(.recordsSent, count)
        }
        run.finish?(result)
        run.openCount -= count
        guard run.openCount == 0 else { return }
        runs[id] = nil
        if run === growing { growing = nil }
        while firstID <= lastID, runs[firstID] == nil { firstID += 1 }
        while let flush = flushes.first, flush.lastID < firstID { flushes.removeFirst().finish() }
    }
}
