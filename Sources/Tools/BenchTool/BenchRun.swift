import ArgumentParser
import BenchLoad
import CLinux
import Client
import ClientRuntime
import CommandSupport
import Glibc
import Vocabulary

/// One run: get ready, warm up, measure, let what is in flight come home.
final class BenchRun {
    let kind: String
    let timing: BenchTiming
    let reporting: BenchReporting
    /// nil where it is not known: records made by others.
    let recordBytes: Int?
    private(set) var seconds = 0.0
    private(set) var startedAtMs: Int64 = 0
    /// As counted when measuring ended; `final` has what came home after that as well.
    private(set) var measured = BenchTally()
    private(set) var final = BenchTally()
    private(set) var produced = BenchTally()
    private(set) var brokerBefore: ProcessSample?
    private(set) var brokerAfter: ProcessSample?
    private(set) var ownBefore: ProcessSample?
    private(set) var ownAfter: ProcessSample?
    private(set) var busySeconds: Double?
    private(set) var warmupRecords = 0
    private(set) var isInterrupted = false
    private let loop: BenchLoop
    private var nextProgress = now()
    private var lastShown: (at: Instant, records: Int, bytes: Int)?
    private let showsProgress: Bool

    init(
        kind: String, clients: [BenchClient], connection: ConnectionOptions, timing: BenchTiming, reporting: BenchReporting,
        recordBytes: Int?
    ) throws {
        self.kind = kind
        self.timing = timing
        self.reporting = reporting
        self.recordBytes = recordBytes
        if kind != "consume" { try connection.target().allow(.change) }
        loop = BenchLoop(clients, tls: try connection.config.load().kafkaTLS, isEndToEnd: kind == "end-to-end", records: timing.records)
        showsProgress = reporting.progress ?? (isatty(2) == 1)
        // Large buffers come and go all the time: they must not be mapped and unmapped each time.
        nt_keep_freed_memory()
    }

    var timeline: BenchTimeline { loop.timeline }
    private var driver: SocketDriver<BenchClient> { loop.driver }
    private var clients: [BenchClient] { driver.machines }

    func execute() throws {
        try getReady()
        let start = now().adding(milliseconds: 1)
        let share = timing.records.map { ($0 + producerCount - 1) / max(1, producerCount) }
        for index in clients.indices {
            driver.with(index) { client, _ in client.start(at: start, records: share) }
        }
        let warm = start.adding(milliseconds: timing.warmup.milliseconds)
        if timing.warmup.milliseconds > 0 { try run(until: warm, "warming up") }
        try measure()
        try comeHome()
    }

    private var producerCount: Int {
        clients.filter { if case .producer = $0 { true } else { false } }.count
    }

    private func getReady() throws {
        for index in clients.indices { driver.with(index) { _, _ in } }
        let limit = now().adding(milliseconds: 30_000)
        while !clients.allSatisfy(\.isReady) {
            try requireAccess()
            if let reason = clients.compactMap(\.unreachable).first {
                throw Failure.unavailable(reason)
            }
            if driver.isInterrupted { throw ExitCode(130) }
            guard now() < limit else {
                let errors = clients.flatMap { $0.tally.errors.keys }.joined(separator: ", ")
                throw Failure.failed(
                    "the topics are not ready after 30 s\(errors.isEmpty ? "" : ": " + errors)")
            }
            driver.turn(until: limit)
        }
    }

    /// Ends a run that can only collect the same error.
    private func requireAccess() throws {
        if let failure = driver.handshakeFailure ?? clients.compactMap(\.authenticationFailure).first { throw Failure.failed(failure) }
        let errors = clients.flatMap { $0.tally.errors.keys }
        if let denial = ErrorCode.authorizationFailures.first(where: { code in errors.contains { $0.hasPrefix(code.name) } }) {
            throw Failure.failed(brokerProblem(denial, nil))
        }
    }

    private func measure() throws {
        warmupRecords = loop.total(withLatency: false).records
        let threadBefore = ThreadSample()
        let from = now()
        startedAtMs = wallClock().milliseconds
        loop.measure(from: from)
        brokerBefore = try ProcessSample.sum(of: reporting.brokerPid)
        ownBefore = ProcessSample(pid: getpid())
        let isBounded = timing.duration != nil || timing.records == nil
        let milliseconds = timing.duration?.milliseconds ?? (kind == "consume" ? Int64.max : 10_000)
        let limit = isBounded && milliseconds < .max ? from.adding(milliseconds: milliseconds) : .distantFuture
        timeline.begin(at: from, until: limit)
        try run(until: limit, "measuring")
        let end = now()
        seconds = Double(end - from) / 1e9
        if let threadBefore, let after = ThreadSample() { busySeconds = after.busySeconds - threadBefore.busySeconds }
        brokerAfter = try ProcessSample.sum(of: reporting.brokerPid)
        ownAfter = ProcessSample(pid: getpid())
        measured = loop.total(withLatency: false)
        for index in clients.indices {
            if case .consumer = clients[index] { continue }
            driver.with(index) { client, _ in client.stop(at: end) }
        }
    }

    /// Runs until then, or until there is nothing left to do.
    private func run(until limit: Instant, _ phase: String) throws {
        var isOver = loop.isOver
        while now() < limit, !isOver {
            isOver = loop.run(until: min(limit, showsProgress ? nextProgress : now().adding(milliseconds: 500)))
            try requireAccess()
            if driver.isInterrupted {
                isInterrupted = true
                break
            }
            if showsProgress { show(phase) }
        }
    }

    /// What is in flight still counts for latency and errors: at most ten seconds long.
    private func comeHome() throws {
        let limit = now().adding(milliseconds: !isInterrupted ? 10_000 : kind == "queue" ? 2_000 : 0)
        loop.drain(until: limit)
        isInterrupted = driver.isInterrupted
        final = loop.total(withLatency: true)
        timeline.finish(seconds: seconds, records: measured.records, bytes: measured.bytes, failed: final.failedRecords)
        for client in clients { if case .producer(let load) = client { produced.add(load.tally, withLatency: false) } }
        if showsProgress { writeAll(2, Array("\r\u{1B}[K".utf8)) }
    }

    private func show(_ phase: String) {
        let time = now()
        guard time >= nextProgress else { return }
        nextProgress = time.adding(milliseconds: 500)
        var (records, bytes, errors) = (0, 0, 0)
        for client in clients {
            let tally = client.tally
            errors += tally.failedRecords
            if kind == "end-to-end", case .producer = client { continue }
            records += tally.records
            bytes += tally.bytes
        }
        if let last = lastShown, records >= last.records {
            let span = Double(time - last.at) / 1e9
            let rate = Int(Double(records - last.records) / span)
            let megabytes = fixed(Double(bytes - last.bytes) / span / 1e6, 1)
            let line = "\(phase): \(records) records, \(rate)/s, \(megabytes) MB/s, \(errors) failed"
            writeAll(2, Array((isatty(2) == 1 ? "\r\u{1B}[K" + line : line + "\n").utf8))
        }
        lastShown = (time, records, bytes)
    }
}

/// A number with so many digits behind the point.
func fixed(_ value: Double, _ digits: Int) -> String {
    guard value.isFinite else { return "-" }
    var scale = 1.0
    for _ in 0..<digits { scale *= 10 }
    let scaled = (value * scale).rounded()
    guard abs(scaled) < 9e15 else { return String(value) }
    let whole = Int64(scaled)
    if digits == 0 { return String(whole) }
    let (quotient, remainder) = abs(whole).quotientAndRemainder(dividingBy: Int64(scale))
    let fraction = String(remainder)
    return (whole < 0 ? "-" : "") + "\(quotient)." + String(repeating: "0", count: digits - fraction.count)
        + fraction
}
