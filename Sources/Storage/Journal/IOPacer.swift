package import Vocabulary

/// Decides how long the background I/O of a log directory pauses between its steps.
///
/// It compares the journal writes that overlap a step with those that do not. The more the steps slow them, the longer
/// the pause. Since it shares out time and not bytes, it needs no model of the device.
package struct IOPacer: Sendable {
    /// A pause is at most this many times the step before it, which leaves background I/O an eighth of the time.
    private static let pauseFactorMax: Int64 = 7
    private static let pauseMaxMs: Int64 = 50
    private static let idleAfterMs: Int64 = 1000
    /// The load or the device may have changed since.
    private static let baselineLifeMs: Int64 = 600_000
    private static let readCreditMax: Int = 8 << 20

    /// Moving averages of the journal's writes.
    private var quietNanoseconds: Int64?
    private var contendedNanoseconds: Int64?
    /// `quietNanoseconds` when the current series of steps began. Readahead, and other directories on the same device,
    /// also slow the writes between its steps.
    private var baseline: (nanoseconds: Int64, expiry: Instant)?
    private var activeUntil: Instant = Instant(nanoseconds: .min)
    /// Writes that begin earlier overlap a step.
    private var contendedUntil: Instant = Instant(nanoseconds: .min)
    private var lastStepEnd: Instant = Instant(nanoseconds: .min)
    private var pausedUntil: Instant = Instant(nanoseconds: .min)
    private var readCredit: Int = 0

    package init() {}

    // MARK: - The journal

    mutating func writeEnded(began: Instant, now: Instant) {
        activeUntil = now.adding(milliseconds: Self.idleAfterMs)
        if began.nanoseconds < contendedUntil.nanoseconds {
            Self.add(now - began, to: &contendedNanoseconds)
        } else {
            Self.add(now - began, to: &quietNanoseconds)
        }
    }

    /// Consumers may read twice this without a pause, so that they gain on the producers.
    mutating func appended(_ byteCount: Int) {
        readCredit = min(readCredit + 2 * byteCount, Self.readCreditMax)
    }

    private static func add(_ sample: Int64, to average: inout Int64?) {
        // Loops read the clock at different times, and a rare stall must not distort the average.
        let (sample, old) = (max(1000, sample), max(1000, average ?? sample))
        average = old + (min(sample, 8 * old) - old) / 16
    }

    /// Without recent writes, there is nothing to protect.
    package func isJournalActive(at now: Instant) -> Bool { now < activeUntil }

    /// How many small writes a second take about a tenth of the device's time.
    package var spareWritesPerSecond: Double { 1e8 / Double(quietNanoseconds ?? 1_000_000) }

    // MARK: - Background steps

    /// Nil if a step may begin now. Otherwise it begins at that time without asking again, so none can starve.
    package func pauseEnd(at now: Instant) -> Instant? {
        // Shorter pauses add up until a timer can measure them.
        pausedUntil >= now.adding(milliseconds: 1) ? pausedUntil : nil
    }

    package func readPauseEnd(at now: Instant) -> Instant? { readCredit > 0 ? nil : pauseEnd(at: now) }

    /// A step may be dropped without `stepEnded`, as when its connection closes.
    package mutating func stepBegan(at now: Instant) {
        if contendedUntil < now.adding(milliseconds: -Self.idleAfterMs) || baseline?.expiry ?? now <= now {
            baseline = quietNanoseconds.map { ($0, now.adding(milliseconds: Self.baselineLifeMs)) }
        }
        contendedUntil = now.adding(milliseconds: Self.idleAfterMs)
    }

    package mutating func stepEnded(began: Instant, now: Instant, readBytes: Int = 0) {
        // The time of concurrent steps counts once.
        let start = min(max(began, lastStepEnd), now)
        (contendedUntil, lastStepEnd) = (now, max(now, lastStepEnd))
        if readCredit > 0 {
            readCredit -= readBytes
            if readBytes > 0 { return }
        }
        let percent = isJournalActive(at: now) ? pausePercent : 0
        let owed = percent == 0 ? 0 : (max(pausedUntil, start) - start) + (now - start) / 100 * percent
        pausedUntil = min(
            Instant(nanoseconds: now.nanoseconds + owed), now.adding(milliseconds: Self.pauseMaxMs))
    }

    /// Zero up to a slowdown of a quarter, and at its maximum when writes take twice as long.
    private var pausePercent: Int64 {
        guard let contendedNanoseconds else { return 0 }
        // Only a pause can show how fast the journal is alone.
        guard let quietNanoseconds else { return 100 }
        let alone = min(quietNanoseconds, baseline?.nanoseconds ?? .max)
        return min(
            max(0, 10 * (100 * contendedNanoseconds / alone - 125)), 100 * Self.pauseFactorMax)
    }
}
