import Synchronization
package import Vocabulary

/// Corrects the wall clock for all loops of a node.
///
/// Times are kept as offsets from the monotonic clock. Each loop therefore notices a jump in the turn in which it
/// happens, and no deletion can run between the jump and the quorum loop's next comparison.
package final class ClusterClock: Sendable {
    package struct Estimate: Equatable, Sendable {
        package enum Basis: Sendable {
            /// Other nodes agree, so a jump of the local clock is wrong.
            case agreed
            /// A jump of the local clock may be a correction.
            case unconfirmed
            /// The first comparison is pending. Nothing expires.
            case pending
        }

        /// The local clock's offset when the estimate was made.
        package let local: Int64
        /// The offsets between which the true time lies.
        package let plausible: ClosedRange<Int64>
        package let basis: Basis
        /// Nil while the first comparison is pending.
        package var history: ClockHistory?

        package init(local: Int64, plausible: ClosedRange<Int64>, basis: Basis) {
            (self.local, self.plausible, self.basis) = (local, plausible, basis)
        }

        /// How far the local clock is, or may be, ahead.
        package var errorMs: Int64 {
            let (ahead, behind) = (local - plausible.lowerBound, local - plausible.upperBound)
            return abs(ahead) >= abs(behind) ? ahead : behind
        }
    }

    private static let untrusted: Int64 = .min / 2

    private let toleranceMs: Int64
    /// The local offset while it needs no correction, which spares every turn the lock.
    private let trusted: Atomic<Int64> = Atomic(untrusted)
    private let estimate: Mutex<Estimate?> = Mutex(nil)

    package init(toleranceMs: Int64) { self.toleranceMs = toleranceMs }

    package static func offset(of time: Timestamp, at instant: Instant) -> Int64 {
        time.milliseconds - instant.nanoseconds / 1_000_000
    }

    package func publish(_ new: Estimate) {
        estimate.withLock { $0 = new }
        let isTrusted: Bool = new.errorMs == 0 && new.basis != .pending
        trusted.store(isTrusted ? new.local : Self.untrusted, ordering: .releasing)
    }

    package func corrected(_ now: Moment) -> Moment {
        let local = Self.offset(of: now.timestamp, at: now.instant)
        guard abs(local - trusted.load(ordering: .acquiring)) > toleranceMs, !Canary.trustsOwnClock.isChosen,
            let estimate = estimate.withLock({ $0 })
        else { return now }
        var (earliest, latest) = (estimate.plausible.lowerBound, estimate.plausible.upperBound)
        switch estimate.basis {
        case .pending: return Moment(instant: now.instant, timestamp: now.timestamp, expiryTime: 0)
        case .unconfirmed: (earliest, latest) = (min(earliest, local), max(latest, local))
        case .agreed: break
        }
        let base = now.timestamp.milliseconds - local
        return Moment(
            instant: now.instant, timestamp: Timestamp(milliseconds: base + latest),
            expiryTime: Timestamp(milliseconds: base + earliest))
    }

    /// Nil while the first comparison is pending.
    package func history(at instant: Instant) -> ClockHistory? {
        estimate.withLock { $0?.history }?.continued(to: instant)
    }
}
