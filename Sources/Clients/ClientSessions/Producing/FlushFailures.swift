import Synchronization
import Vocabulary

/// A task that submits records and flushes. Two objects with equal keys stand for the same task.
package final class Submitter {
    fileprivate let key: AnyHashable

    package init(_ key: some Hashable) { self.key = key }
}

/// Tells whether the application has asked for a record's result.
package final class ReceiptUse: Sendable {
    private let count: Atomic<Int> = Atomic(0)

    package init() {}

    fileprivate var isAwaited: Bool { count.load(ordering: .relaxed) > 0 }

    package func beginWait() { count.add(1, ordering: .relaxed) }
    package func cancelWait() { count.subtract(1, ordering: .relaxed) }
}

/// Decides which flushes report a failed record, when several tasks share a producer.
///
/// The next flush of the record's submitter always does. A failure that nobody is waiting for, in a flush or through a
/// receipt, is also reported by one flush of another task, and by a close.
struct FlushFailures {
    /// All failures of one submitter since its last flush.
    private struct Failure {
        let error: SessionError
        let serial: Int
        var keptUntil: Instant
        /// Nil if a record had no receipt.
        var receipts: [ReceiptUse]?

        var isUnobserved: Bool { receipts?.allSatisfy(\.isAwaited) != true }
    }

    /// Tasks may end without a flush. Beyond this many, their old failures are forgotten.
    private static let countMax: Int = 10_000
    private static let receiptsMax: Int = 64

    private let keptMs: Int64
    private var failures: [AnyHashable: Failure] = [:]
    /// The submitters whose failures no other flush has reported.
    private var unreported: Set<AnyHashable> = []
    private var flushing: Set<AnyHashable> = []
    private var lastSerial: Int = 0
    private var prunesAt: Int = countMax

    init(keptMs: Int64) { self.keptMs = keptMs }

    mutating func add(_ error: SessionError, of submitter: Submitter, receipt: ReceiptUse?, at now: Instant) {
        lastSerial += 1
        var failure: Failure =
            failures[submitter.key] ?? Failure(error: error, serial: lastSerial, keptUntil: now, receipts: [])
        let unawaited: [ReceiptUse]? = failure.receipts?.filter { !$0.isAwaited }
        failure.receipts = receipt.flatMap { new in
            unawaited.flatMap { $0.count < Self.receiptsMax ? $0 + [new] : nil }
        }
        failure.keptUntil = now.adding(milliseconds: keptMs)
        failures[submitter.key] = failure
        unreported.insert(submitter.key)
        guard failures.count > prunesAt else { return }
        failures = failures.filter { $1.keptUntil > now }
        unreported.formIntersection(failures.keys)
        prunesAt = max(Self.countMax, 2 * failures.count)
    }

    /// Other flushes leave this submitter's failures to it, until `take` or `cancelFlush`.
    mutating func beginFlush(of submitter: Submitter) { flushing.insert(submitter.key) }
    mutating func cancelFlush(of submitter: Submitter) { flushing.remove(submitter.key) }

    mutating func take(for submitter: Submitter, isClosed: Bool) -> SessionError? {
        flushing.remove(submitter.key)
        unreported.remove(submitter.key)
        if let own = failures.removeValue(forKey: submitter.key) { return own.error }
        let others: Set<AnyHashable> = (isClosed ? Set(failures.keys) : unreported).subtracting(flushing)
        unreported.subtract(others)
        let found: [Failure] = others.compactMap {
            isClosed ? failures.removeValue(forKey: $0) : failures[$0]
        }
        return found.filter(\.isUnobserved).min { $0.serial < $1.serial }?.error
    }
}
