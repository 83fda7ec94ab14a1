import Vocabulary

/// A task that submits records and flushes. Two objects with equal keys stand for the same task.
package final class Submitter {
    fileprivate let key: AnyHashable

    package init(_ key: some Hashable) { self.key = key }
}

/// Decides which flushes report a failed record, when several tasks share a producer.
///
/// The record's submitter always learns of it. Until it has, so does the next flush of any task, and for a while the
/// first flush of every task, because a parent may flush what its child tasks have submitted. For a close,
/// that while never ends.
struct FlushFailures {
    private struct Failure {
        let error: SessionError
        let serial: Int
        let sharedUntil: Instant
    }

    /// Tasks may end without a flush. Beyond this many, their old failures are forgotten.
    private static let countMax: Int = 10_000

    private let sharedMs: Int64
    private var failures: [AnyHashable: Failure] = [:]
    private var newest: Failure?
    /// The last failure before each task's last flush, and before any flush.
    private var seen: [AnyHashable: Int] = [:]
    private var seenByAnyone: Int = 0
    private var lastSerial: Int = 0
    private var prunesAt: Int = countMax

    init(sharedMs: Int64) { self.sharedMs = sharedMs }

    mutating func add(_ error: SessionError, of submitter: Submitter, at now: Instant) {
        lastSerial += 1
        newest = Failure(
            error: failures[submitter.key]?.error ?? error, serial: lastSerial,
            sharedUntil: now.adding(milliseconds: sharedMs))
        failures[submitter.key] = newest
        guard failures.count > prunesAt else { return }
        failures = failures.filter { $1.sharedUntil > now }
        prunesAt = max(Self.countMax, 2 * failures.count)
    }

    mutating func take(for submitter: Submitter, isClosed: Bool = false, at now: Instant) -> SessionError? {
        defer { seenByAnyone = lastSerial }
        let own = failures.isEmpty ? nil : failures.removeValue(forKey: submitter.key)
        if let own, own.serial == newest?.serial { newest = failures.values.max { $0.serial < $1.serial } }
        guard let newest, isClosed || newest.sharedUntil > now || newest.serial > seenByAnyone else {
            if newest == nil { seen = [:] }
            return own?.error
        }
        if seen.count >= Self.countMax { seen = [:] }
        let isNew = newest.serial > seen.updateValue(lastSerial, forKey: submitter.key) ?? 0
        return own?.error ?? (isNew ? newest.error : nil)
    }
}
