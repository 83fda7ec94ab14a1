import ArgumentParser
import BenchLoad
import CLinux
import Client
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Vocabulary

/// Takes clients through one run: connect, warm up, measure, and wait for what is in flight.
final class BenchRun {
    struct Phases {
        var warmupMs: Int64 = 0
        var backlog: BacklogPlan?
        /// Nil runs until the clients have finished.
        var durationMs: Int64?
        var drainMs: Int64 = 10_000
        /// The longest time without a record that the workload itself causes.
        var sendIntervalMs: Int64 = 0
        /// Nil leaves the length of an interval to the timeline.
        var sampleMs: Int64?

        var described: Described { [("warmupSeconds", .number(Double(warmupMs) / 1000))] }
    }

    /// Conditions are checked this often, because this module is too slow to run in every turn.
    private static let pollMs: Int64 = 20
    private static let leaveMs: Int64 = 2000

    private let loop: BenchLoop
    private let phases: Phases
    private let share: GeneratorShare
    private let brokerPids: [Int32]
    private let requestTimeoutMs: Int64
    private var progress: BenchProgress
    private var errors: [String: Int] = [:]
    private var lastFinished: (count: Int, time: Instant) = (0, now())
    private var nextAccessCheck: Instant = now()

    init(
        producers: [any ProducingLoad] = [], readers: [any Load], meter: BenchMeter, phases: Phases,
        share: GeneratorShare = GeneratorShare(), _ connection: ConnectionOptions, _ reporting: BenchReporting
    ) throws {
        loop = BenchLoop(
            producers: producers, readers: readers, meter: meter, tls: try connection.config.load().kafkaTLS)
        (self.phases, self.share, brokerPids, requestTimeoutMs) = (
            phases, share, reporting.brokerPid, connection.requestTimeout
        )
        progress = BenchProgress(isShown: reporting.progress)
        _ = nt_raise_descriptor_limit()
        // Large buffers come and go all the time: they must not be mapped and unmapped each time.
        nt_keep_freed_memory()
    }

    private var meter: BenchMeter { loop.meter }
    private var isInterrupted: Bool { loop.driver.isInterrupted }
    /// The time since a record was last acknowledged or read.
    private var quietMs: Int64 { now().milliseconds(since: lastFinished.time) }

    /// - Parameter isSettled: a condition for starting, besides each client's own.
    func execute(kind: String, latencyKind: String, isSettled: () -> Bool = { true }) throws -> BenchResult {
        defer { progress.end() }
        let start = try connect(isSettled)
        for load in loop.loads { load.start(at: start) }
        let warm = start.adding(milliseconds: phases.warmupMs)
        if warm > start {
            loop.wake()
            try run("warming up", until: warm) { loop.isOver }
        }
        var result = BenchResult(kind: kind, latencyKind: latencyKind, share: share)
        let end = try measure(from: min(warm, now()), into: &result)
        try drain(after: end)

        result.isInterrupted = isInterrupted
        result.errors = meter.errors.merging(errors, uniquingKeysWith: +)
        (result.counts.failed, result.throttledRequests) = (meter.counts.failed, meter.throttledCount)
        (result.recordsInAll, result.acknowledgedInAll, result.latencies) = (
            meter.reported.records, meter.produced.records, meter.latencies
        )
        if !loop.producers.isEmpty { result.books = RecordBooks(loop, isPartial: share.isPartial) }
        meter.timeline.finish(seconds: result.seconds, counts: result.counts)
        result.samples = meter.timeline.samples
        return result
    }

    /// - Returns: when the load starts.
    private func connect(_ isSettled: () -> Bool) throws -> Instant {
        let start = share.startMs.map(meter.instant(atUnixMs:))
        let limitMs = 30_000 + 20 * Int64(loop.loads.count)
        var unreachable: String? { loop.loads.lazy.compactMap { $0.cluster.unreachable }.first }
        let isReady = try run(nil, until: start ?? now().adding(milliseconds: limitMs)) {
            loop.loads.allSatisfy { $0.isReady } && isSettled() || unreachable != nil
        }
        try requireAccess()
        if let unreachable { throw Failure.unavailable(unreachable) }
        if let start { try run(nil, until: start) { false } }
        if isInterrupted { throw ExitCode(130) }
        guard isReady else {
            let remedy = "choose a later time" + (share.isPartial ? ", and start every generator" : "")
            let when = start == nil ? "after \(limitMs / 1000) s" : "at --start-at; \(remedy)"
            throw Failure.failed(
                (["the clients are not ready \(when)"] + meter.errors.keys.sorted()).joined(separator: "; "))
        }
        lastFinished.time = now()
        return start ?? now()
    }

    /// Ends a run that can only collect the same error.
    private func requireAccess() throws {
        nextAccessCheck = now().adding(milliseconds: 500)
        if let failure = loop.driver.handshakeFailure ?? loop.authenticationFailure {
            throw Failure.failed(failure)
        }
        let errors = meter.errors.keys
        if let denial = ErrorCode.authorizationFailures.first(where: { code in
            errors.contains { $0.hasPrefix(code.name) }
        }) {
            throw Failure.failed(brokerProblem(denial, nil))
        }
    }

    /// - Returns: the end of the schedule.
    private func measure(from start: Instant, into result: inout BenchResult) throws -> Instant {
        result.warmupRecords = meter.reported.records
        result.startedAtMs = wallClock().milliseconds
        meter.measure(from: start)
        let thread = ThreadSample()
        let (broker, own) = (try ProcessSample.sum(of: brokerPids), ProcessSample(pid: getpid()))
        var limit = phases.durationMs.map { start.adding(milliseconds: $0) } ?? .distantFuture
        meter.timeline.begin(at: start, until: limit, fixedIntervalMs: phases.sampleMs)
        if let backlog = try phases.backlog?.run(on: loop, wait: runWhileMoving) {
            result.backlog = backlog
            if backlog.drainSeconds == nil { errors["the backlog was not drained"] = 1 }
            limit = now().adding(milliseconds: backlog.drainSeconds == nil ? 0 : phases.durationMs ?? 0)
        }
        meter.scheduleEnd = limit
        if phases.warmupMs == 0 { loop.wake() }
        if limit == .distantFuture {
            _ = try runWhileMoving("measuring") {
                loop.isOver || isSent && (share.isPartial || quietMs > phases.drainMs)
            }
        } else {
            try run("measuring", until: limit) { loop.isOver }
        }
        let end = now()
        meter.timeline.stop()
        (result.seconds, result.counts) = (Double(end - start) / 1e9, meter.counts)
        result.overrunSeconds = Double(end - min(end, limit)) / 1e9
        (result.batchBytes, result.requests) = (meter.reported.batchBytes, meter.reported.requests)
        (result.commits, result.rebalances) = (meter.commitCount, meter.rebalanceCount)
        result.own = ProcessSample(pid: getpid())?.since(own)
        let busySeconds = thread.flatMap { before in
            ThreadSample().map { $0.busySeconds - before.busySeconds }
        }
        let utilization = ClientUtilization(
            seconds: result.seconds, cpuSeconds: result.own?.cpuSeconds ?? 0,
            busySeconds: busySeconds)
        (result.busyFraction, result.bottleneck) = (utilization.busyFraction, utilization.warning)
        do { result.broker = try ProcessSample.sum(of: brokerPids)?.since(broker) } catch {
            errors["a process of --broker-pid ended during the run"] = 1
        }
        return min(end, limit)
    }

    private var isSent: Bool { !loop.producers.isEmpty && loop.producers.allSatisfy { $0.isDone } }

    private func drain(after end: Instant) throws {
        for producer in loop.producers { producer.stop(at: end) }
        loop.wake()
        if !loop.producers.isEmpty {
            try run(nil, until: end.adding(milliseconds: phases.drainMs)) { isSent }
            for producer in loop.producers { producer.abandonUnsent() }
            // Only silence tells that the other generators have finished.
            let awaitsOthers = share.isPartial && !meter.subscriptions.isEmpty
            try run("finishing") {
                loop.isOver && !awaitsOthers || min(quietMs, now().milliseconds(since: end)) >= phases.drainMs
            }
        }
        for reader in loop.readers { reader.stop(at: now()) }
        loop.wake()
        let isBrief = isInterrupted || !loop.producers.isEmpty
        let (limit, interrupts) = (
            now().adding(milliseconds: isBrief ? Self.leaveMs : phases.drainMs), loop.driver.interruptCount
        )
        var hasLeft: Bool { loop.readers.allSatisfy { $0.isDone } }
        while !hasLeft, now() < limit, loop.driver.interruptCount == interrupts { loop.run(until: limit) }
        if !hasLeft, !isBrief { errors["requests had no response at the end of the run"] = 1 }
    }

    /// Gives a phase without a time limit an end if the cluster stops responding.
    private func runWhileMoving(_ phase: String, until condition: () -> Bool) throws -> Bool {
        let patienceMs = requestTimeoutMs + phases.drainMs + phases.sendIntervalMs
        guard try run(phase, { condition() || quietMs > patienceMs }) else { return false }
        if condition() { return true }
        errors["no record was finished for \(patienceMs / 1000) s"] = 1
        return false
    }

    /// - Returns: false if the time limit or an interrupt came before the condition.
    @discardableResult
    private func run(_ phase: String?, until limit: Instant = .distantFuture, _ condition: () -> Bool) throws
        -> Bool
    {
        while !condition() {
            if isInterrupted || now() >= limit { return false }
            loop.run(until: min(limit, now().adding(milliseconds: Self.pollMs)))
            if now() >= nextAccessCheck || loop.isOver { try requireAccess() }
            let counts = meter.counts
            if counts.acknowledged + counts.consumed != lastFinished.count {
                lastFinished = (counts.acknowledged + counts.consumed, now())
            }
            if let phase { progress.update(phase, counts) }
        }
        return true
    }
}
