import Client
package import Vocabulary

package struct StoredRecord: Sendable {
    package let place: TopicPartition
    /// -1 if the broker has recognized a retry without telling the offset.
    package let offset: Int64
}

/// Identifies a record to `ProducerSession.onTaggedResult`. Unlike a completion, it needs no allocation.
package struct RecordTag: Sendable {
    package let number: Int
    package let byteCount: Int

    package init(number: Int, byteCount: Int) { (self.number, self.byteCount) = (number, byteCount) }
}

/// Tracks a producer's unfinished records, and completes the sends and flushes that wait for them.
final class Deliveries {
    /// Consecutive records of one submitter share a run, so that a record costs no entry of its own. A record's id is its
    /// run's number, followed by `slotBits` for its index in `tags`.
    private final class Run {
        let submitter: Submitter?
        let receipt: ReceiptUse?
        let finish: Completion<StoredRecord>?
        var openCount: Int = 0
        /// Empty unless all its records are tagged. Nil once a record has ended.
        var tags: [RecordTag?] = []

        init(_ submitter: Submitter?, _ receipt: ReceiptUse?, _ finish: Completion<StoredRecord>?) {
            (self.submitter, self.receipt, self.finish) = (submitter, receipt, finish)
        }
    }

    private static let warningMs: Int64 = 1000
    private static let slotBits: Int = 10
    private static let slotCount: Int = 1 << slotBits

    /// Of any record since `forgetFailures`.
    private(set) var firstFailure: SessionError?
    var failures: FlushFailures
    var onTaggedResult: (RecordTag, SessionError?) -> Void = { _, _ in }
    private let reports: SessionReports
    private let timeoutMs: Int64
    private var runs: [Int: Run] = [:]
    /// By submitter.
    private var runCounts: [AnyHashable: Int] = [:]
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

    func nextID(for submitter: Submitter?, isAlone: Bool, isTagged: Bool) -> Int {
        guard !isAlone, let growing, growing.submitter === submitter, growing.tags.isEmpty != isTagged,
            growing.tags.count < Self.slotCount
        else { return (lastID + 1) << Self.slotBits }
        return lastID << Self.slotBits | growing.tags.count
    }

    func open(
        _ id: Int, _ submitter: Submitter?, _ receipt: ReceiptUse?, _ tag: RecordTag?,
        _ finish: Completion<StoredRecord>?
    ) {
        let run: Run
        if id >> Self.slotBits == lastID, let growing {
            run = growing
        } else {
            (run, lastID) = (Run(submitter, receipt, finish), id >> Self.slotBits)
            (runs[lastID], growing) = (run, finish == nil ? run : nil)
            if let submitter { runCounts[submitter.key, default: 0] += 1 }
        }
        run.openCount += 1
        if let tag { run.tags.append(tag) }
    }

    func flush(for submitter: Submitter, then finish: @escaping () -> Void) {
        failures.beginFlush(of: submitter, upToRun: runCounts[submitter.key] == nil ? lastID : 0)
        growing = nil
        if isEmpty { finish() } else { flushes.append((lastID, finish)) }
    }

    func forgetFailures() { (firstFailure, failures) = (nil, FlushFailures(keptMs: timeoutMs)) }

    func finish(_ report: Producer.Report, at now: Instant) {
        var index = 0
        while index < report.ids.count {
            let number: Int = report.ids[index] >> Self.slotBits
            let ids: ArraySlice<Int> = report.ids[index...].prefix { $0 >> Self.slotBits == number }
            let stored = StoredRecord(
                place: report.place,
                offset: report.baseOffset < 0 ? -1 : report.baseOffset.value + Int64(index))
            finish(
                ids,
                report.error.map { .failure(.partition(report.place, $0)) } ?? .success(stored), at: now)
            index += ids.count
        }
    }

    func failAll(_ error: SessionError, at now: Instant) {
        firstFailure = firstFailure ?? error
        for (number, run) in runs.sorted(by: { $0.key < $1.key }) {
            let slots: [Int] =
                run.tags.isEmpty
                ? Array(repeating: 0, count: run.openCount) : run.tags.indices.filter { run.tags[$0] != nil }
            finish(slots.map { number << Self.slotBits | $0 }[...], .failure(error), at: now)
        }
    }

    /// - Parameter ids: of one run.
    func finish(_ ids: ArraySlice<Int>, _ result: Result<StoredRecord, SessionError>, at now: Instant) {
        let (id, count): (Int, Int) = (ids[ids.startIndex] >> Self.slotBits, ids.count)
        guard let run = runs[id], run.openCount >= count else { invariantFailed("a record has ended twice") }
        if case .failure(let error) = result {
            firstFailure = firstFailure ?? error
            reports.count(.recordsFailed, count)
            if let submitter = run.submitter {
                failures.add(error, inRun: id, of: submitter, receipt: run.receipt, at: now)
            }
            if run.submitter != nil, now >= nextWarning {
                nextWarning = now.adding(milliseconds: Self.warningMs)
                reports.warn(.recordsFailed(error))
            }
        } else {
            reports.count(.recordsSent, count)
        }
        run.finish?(result)
        if !run.tags.isEmpty {
            let error: SessionError? = if case .failure(let error) = result { error } else { nil }
            for id in ids { if let tag = run.tags[id % Self.slotCount].take() { onTaggedResult(tag, error) } }
        }
        run.openCount -= count
        guard run.openCount == 0 else { return }
        runs[id] = nil
        if let key = run.submitter?.key { runCounts[key] = runCounts[key].flatMap { $0 > 1 ? $0 - 1 : nil } }
        if run === growing { growing = nil }
        while firstID <= lastID, runs[firstID] == nil { firstID += 1 }
        while let flush = flushes.first, flush.lastID < firstID { flushes.removeFirst().finish() }
    }
}
