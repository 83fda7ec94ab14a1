import ArgumentParser
import BenchLoad
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

/// Finds the highest rate that a cluster sustains within a latency target.
///
/// Short trials double the rate and then bisect it. A longer run must confirm the result, since caches and burst
/// credits can carry a short one. Every trial has new clients, so none inherits a queue.
struct CapacitySearch {
    struct Trial {
        let rate: Double
        let isConfirmation: Bool
        let seconds: Double
        let achieved: Double
        let p50Ms: Double?
        let p99Ms: Double?
        /// Why the rate did not hold.
        let problem: String?
        let isClientBusy: Bool
        let isThrottled: Bool
    }

    struct Outcome {
        let targetMs: Double?
        /// Nil if no rate was confirmed.
        var rate: Double?
        var trials: [Trial] = []
    }

    private static let resolution: Double = 1.05
    private static let rateMin: Double = 10
    /// By how much each failed confirmation lowers the rate at least, until one holds.
    private static let confirmationSteps: [Double] = [0.95, 0.9, 0.8, 0.7, 0.5]
    private static let trialDrainMs: Int64 = 2000

    private struct Interrupted: Error {}

    private let workload: Workload
    private let connection: ConnectionOptions
    private let reporting: BenchReporting
    private let trialMs: Int64
    private let rateMax: Double
    private var outcome: Outcome
    private var last: BenchResult?
    private var confirmed: BenchResult?
    /// In all trials.
    private var lostCount: Int = 0

    /// - Parameter workload: has the first rate to try, and the phases of the confirmation.
    init(
        _ workload: Workload, _ options: SearchOptions, _ connection: ConnectionOptions,
        _ reporting: BenchReporting
    ) {
        (self.workload, self.connection, self.reporting, trialMs) = (
            workload, connection, reporting, options.trial.milliseconds
        )
        rateMax =
            options.maxRate?.recordsPerSecond(recordBytes: workload.plan.bytesPerRecord)
            ?? Rate.range.upperBound
        outcome = Outcome(targetMs: options.p99)
    }

    /// - Returns: the confirming run's result, or else the last run's, with the outcome of the search.
    mutating func run() throws -> BenchResult {
        do {
            if let best = try bisect() { try confirm(startingAt: best) }
            last = confirmed ?? last
            if outcome.rate == nil { last?.errors["no rate held the target"] = 1 }
        } catch is Interrupted {
        } catch let code as ExitCode where last != nil {
            // The cause has been printed, and the finished trials are still worth reporting.
            if code.rawValue == 130 {
                last?.isInterrupted = true
            } else {
                last?.errors["the search ended early"] = 1
            }
        }
        guard var result = last else { invariantFailed("a search ended without a trial") }
        result.capacity = outcome
        lostCount -= result.books?.deliveries?.lost ?? 0
        if lostCount > 0 { result.errors["acknowledged records were lost in earlier trials"] = lostCount }
        return result
    }

    private mutating func bisect() throws -> Double? {
        var (good, bad): (Double?, Double?)
        var rate = min(workload.plan.recordsPerSecond ?? 1000, rateMax)
        while true {
            // One hiccup can spoil a short trial's p99, and would end the search far too low.
            if try holds(rate) || last?.shortfall == nil && holds(rate) { good = rate } else { bad = rate }
            switch (good, bad) {
            case (let good?, let bad?) where bad > good * Self.resolution: rate = (good + bad) / 2
            case (let good?, nil) where good < rateMax: rate = min(2 * good, rateMax)
            case (nil, let bad?) where bad > Self.rateMin: rate = max(bad / 4, Self.rateMin)
            default: return good
            }
        }
    }

    /// Lowers the rate until a long run holds, and then bisects again.
    private mutating func confirm(startingAt first: Double) throws {
        var (rate, steps): (Double, ArraySlice<Double>) = (first, Self.confirmationSteps[...])
        var bad: Double?
        while true {
            if try holds(rate, isConfirmation: true) {
                (outcome.rate, confirmed) = (rate, last)
            } else {
                bad = rate
            }
            guard let bad else { return }
            if let good = outcome.rate {
                // The first step down is a little wider than the resolution.
                guard good < bad * 0.949 else { return }
                rate = (good + bad) / 2
            } else {
                guard let step = steps.popFirst() else { return }
                // A run that has fallen behind shows what the cluster sustains.
                let reached: Double = last?.shortfall == nil ? bad : last?.recordsPerSecond ?? bad
                rate = max(bad / 4, min(bad * step, reached))
            }
        }
    }

    private mutating func holds(_ rate: Double, isConfirmation: Bool = false) throws -> Bool {
        var trial = workload
        trial.plan.recordsPerSecond = rate
        trial.options = workload.options.map {
            $0.0 == "rate" ? ($0.0, .string(Rate.records(rate).description)) : $0
        }
        if !isConfirmation {
            trial.phases = BenchRun.Phases(
                warmupMs: min(workload.phases.warmupMs, trialMs), durationMs: trialMs,
                drainMs: Self.trialDrainMs + Int64(outcome.targetMs ?? 0))
            trial.topics.deleteTopic = workload.topics.createTopic
        }
        let result = try trial.run(connection, reporting)
        lostCount += result.books?.deliveries?.lost ?? 0
        last = result
        if result.isInterrupted { throw Interrupted() }
        let latency = result.latency.count == 0 ? nil : result.latency
        let p99 = latency?.milliseconds(at: 99)
        let problem: String? =
            if result.shortfall != nil { "fell behind" } else if result.hasFailed { "errors" } else if let p99
            {
                p99 > outcome.targetMs ?? .infinity ? "too slow" : nil
            } else { "no records" }
        outcome.trials.append(
            Trial(
                rate: rate, isConfirmation: isConfirmation, seconds: result.seconds,
                achieved: result.recordsPerSecond,
                p50Ms: latency?.milliseconds(at: 50), p99Ms: p99, problem: problem,
                isClientBusy: result.bottleneck != nil, isThrottled: result.throttledRequests > 0))
        BenchProgress(isShown: reporting.progress).note(
            "\(fixed(rate, 0)) records/s: p99 \(fixed(p99 ?? .nan, 3)) ms, \(problem ?? "held")")
        if problem == "errors" {
            for (error, count) in result.allErrors {
                complain("warning: at \(fixed(rate, 0)) records/s: \(error) (count: \(count))")
            }
        }
        return problem == nil
    }
}

extension CapacitySearch.Outcome {
    var warning: String? {
        guard let rate else { return nil }
        if let slowest = trials.filter({ $0.isThrottled && $0.problem != nil }).map(\.achieved).min(),
            rate > 1.2 * slowest
        {
            return
                "a throttled run reached only \(fixed(slowest, 0)) records/s, so this may be the burst that a quota allows; raise --duration"
        }
        guard let limit = trials.filter({ $0.rate > rate }).min(by: { $0.rate < $1.rate }) else {
            return "the search stopped at --max-rate, so the capacity may be higher"
        }
        if limit.isThrottled {
            return
                "the brokers throttled the run at \(fixed(limit.rate, 0)) records/s, so this is the limit of a quota or a full disk"
        }
        return limit.isClientBusy
            ? "the client was the bottleneck at \(fixed(limit.rate, 0)) records/s, so the capacity may be higher"
            : nil
    }

    var table: [[String]] {
        [["records/s", "reached", "p50 ms", "p99 ms", "seconds", "result"]]
            + trials.map {
                [
                    fixed($0.rate, 0), fixed($0.achieved, 0), fixed($0.p50Ms ?? .nan, 3),
                    fixed($0.p99Ms ?? .nan, 3), fixed($0.seconds, 1),
                    ($0.problem ?? ($0.isConfirmation ? "confirmed" : "held"))
                        + ($0.isThrottled ? ", throttled" : ""),
                ]
            }
    }

    var json: JSON {
        let rows: [JSON] = trials.map {
            [
                "targetRecordsPerSecond": .number($0.rate), "recordsPerSecond": .number($0.achieved),
                "seconds": .number($0.seconds),
                "p50": .of($0.p50Ms), "p99": .of($0.p99Ms), "confirmation": .bool($0.isConfirmation),
                "problem": .of($0.problem), "throttled": .bool($0.isThrottled),
            ]
        }
        return ["recordsPerSecond": .number(rate ?? 0), "p99TargetMs": .of(targetMs), "trials": .array(rows)]
    }
}
