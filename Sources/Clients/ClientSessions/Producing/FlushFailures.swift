import Synchronization
import Vocabulary

/// A task that submits records and flushes. Two objects with equal keys stand for the same task.
package final class Submitter {
    let key: AnyHashable

    package init(_ key: some Hashable) { self.key = key }
}

/// Tells whether the application has asked for a record's result.
package final class ReceiptUse: Sendable {
    private let count: Atomic<Int> = Atomic(0)
    private let isReleased: Atomic<Bool> = Atomic(false)

    package init() {}

    fileprivate var isAwaited: Bool { count.load(ordering: .relaxed) > 0 }
    /// Nobody can learn the result from it any more.
    fileprivate var isAbandoned: Bool { isReleased.load(ordering: .acquiring) && !isAwaited }

    /// The application no longer has the receipt.
    package func release() { isReleased.store(true, ordering: .releasing) }
    package func beginWait() { count.add(1, ordering: .relaxed) }
    package func cancelWait() { count.subtract(1, ordering: .relaxed) }
}

/// Decides which flushes report a failed record, when several tasks share a producer.
///
/// The next flush of the record's submitter always does. A failure has an owner while that flush waits, or while the
/// application has the record's receipt. Without one, it is also reported by one flush of another task, and by a close.
///
/// A flush without open records of its own runs for other tasks, as under a timeout. Each of those reports the failures without
/// an owner among the records that it waits for.
struct FlushFailures {
    /// All failures of one submitter since its last flush.
    private struct Failure {
        var error: SessionError
        let serial: Int
        var keptUntil: Instant
        /// Nil if a record had no receipt.
        var receipts: [ReceiptUse]? = []
        var prunesAt: Int = 64

        var hasOwner: Bool { receipts?.contains(where: \.isAbandoned) == false }
        var isObserved: Bool { receipts?.allSatisfy(\.isAwaited) == true }

        mutating func add(_ receipt: ReceiptUse?) {
            guard let receipt else { return receipts = nil }
            receipts?.append(receipt)
            guard receipts?.count ?? 0 > prunesAt else { return }
            receipts = hasOwner ? receipts?.filter { !$0.isAwaited } : nil
            prunesAt = 64 + 2 * (receipts?.count ?? 0)
        }
    }

    /// Tasks may end without a flush. Beyond this many, their old failures are forgotten.
    private static let countMax: Int = 10_000

    private let keptMs: Int64
    private var failures: [AnyHashable: Failure] = [:]
    /// The submitters whose failures no other flush has reported.
    private var unreported: Set<AnyHashable> = []
    /// Each with the last run that it waits for on behalf of others, and the first failure without an owner among those.
    private var flushing: [AnyHashable: (lastRun: Int, error: SessionError?)] = [:]
    private var lastSerial: Int = 0
    private var prunesAt: Int = countMax

    init(keptMs: Int64) { self.keptMs = keptMs }

    mutating func add(
        _ error: SessionError, inRun run: Int, of submitter: Submitter, receipt: ReceiptUse?, at now: Instant
    ) {
        lastSerial += 1
        var failure: Failure =
            failures.removeValue(forKey: submitter.key)
            ?? Failure(error: error, serial: lastSerial, keptUntil: now)
        if unreported.insert(submitter.key).inserted { (failure.error, failure.receipts) = (error, []) }
        failure.add(receipt)
        failure.keptUntil = now.adding(milliseconds: keptMs)
        failures[submitter.key] = failure
        if flushing[submitter.key] == nil, receipt?.isAbandoned != false {
            flushing = flushing.mapValues { ($0.lastRun, $0.error ?? (run <= $0.lastRun ? error : nil)) }
        }
        guard failures.count > prunesAt else { return }
        failures = failures.filter { $1.keptUntil > now }
        unreported.formIntersection(failures.keys)
        prunesAt = max(Self.countMax, 2 * failures.count)
    }

    /// Other flushes leave this submitter's failures to it, until `take` or `cancelFlush`.
    mutating func beginFlush(of submitter: Submitter, upToRun run: Int) {
        flushing[submitter.key] = (run, nil)
    }
    mutating func cancelFlush(of submitter: Submitter) { flushing[submitter.key] = nil }

    mutating func take(for submitter: Submitter, isClosed: Bool) -> SessionError? {
        let witnessed: SessionError? = flushing.removeValue(forKey: submitter.key)?.error
        unreported.remove(submitter.key)
        if let own = failures.removeValue(forKey: submitter.key) { return own.error }
        var found: [Failure] = []
        for key in isClosed ? Set(failures.keys) : unreported where flushing[key] == nil {
            guard let failure = failures[key], isClosed || !failure.hasOwner || failure.isObserved else {
                continue
            }
            unreported.remove(key)
            if isClosed { failures[key] = nil }
            if !failure.isObserved { found.append(failure) }
        }
        return witnessed ?? found.min { $0.serial < $1.serial }?.error
    }
}
