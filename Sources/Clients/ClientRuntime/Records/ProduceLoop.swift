package import Client
package import ClientSessions
import Glibc
package import TLS
package import Vocabulary

/// Reads lines as fast as the producer takes them, until both are done.
package final class ProduceLoop {
    package enum SendError: Error { case unknownPartition(Int32) }

    package let driver: SocketDriver<ProducerSession>
    package let session: ProducerSession
    package let topic: String
    package private(set) var input: RecordInput
    /// Returns the reason why a record must not be sent, given its line and the current time.
    package var check: ((RecordToSend, ArraySlice<UInt8>, Timestamp) -> String?)?
    private let explain: (ClientError) -> String
    private var waiting: RecordToSend?  // Read, not yet accepted.
    private var accepted = 0
    package private(set) var delivered = 0
    package private(set) var deliveredBytes = 0
    package private(set) var failed = 0
    /// Of the failed records, those that a broker may have stored.
    package private(set) var inDoubt = 0
    /// How often acks=0 records went unconfirmed before the input ended.
    package private(set) var earlierUnconfirmedCount = 0
    private var isWatching = false
    /// After an interrupt: when reading ends, and when it ends unless more input arrives.
    private var readEnds: (latest: Instant, ifQuiet: Instant)?
    /// Those of the records that were accepted after an interrupt.
    private var lateBytes = 0
    private var progress: (count: Int, time: Instant)?
    /// More than a pipe and the line reader hold. A writer that gets beyond it was not interrupted.
    private static let lateBytesMax = 4 << 20
    package static let graceMs: Int64 = 3000
    private static let quietMs: Int64 = 500
    private var isUnauthorized = false
    private var reach: ReachWarnings = ReachWarnings()

    /// Consecutive failures with one cause, which share a message.
    private var failures: (error: SessionError, first: Int, last: Int, count: Int)?

    /// - Parameter explain: describes why records were not delivered.
    package init(_ session: ProducerSession, tls: TLSContext?, topic: String, input: RecordInput, explain: @escaping (ClientError) -> String) {
        (driver, self.session) = (SocketDriver([session], tls: tls), session)
        self.topic = topic
        self.input = input
        self.explain = explain
        session.onTaggedResult { [unowned self] in didFinish(line: $0.number, size: $0.byteCount, $1) }
    }

    /// A broker refused the handshake or the credentials, or the client lacks a permission. Retrying does not help.
    private var isRefused: Bool { isUnauthorized || cannotConnect }
    private var cannotConnect: Bool { driver.handshakeFailure != nil || session.cluster.authenticationFailure != nil }

    /// Waits for the first record, which `sendInput` then sends. Nil if the input ends first, or after an interrupt.
    package func peek() -> RecordToSend? {
        defer { setWatching(false) }
        setWatching(true)
        while waiting == nil, !input.lines.isAtEnd, !driver.isInterrupted {
            if isWatching { driver.turn() }
            if !isWatching || driver.readable.contains(0) { input.fill(isInterrupted: driver.isInterrupted) }
            waiting = input.next(at: wallClock())
        }
        return waiting
    }

    /// Sends standard input and waits for the delivery reports. The topic's partitions must be known.
    package func sendInput() throws(SendError) {
        var deadline: Instant?
        defer {
            setWatching(false)
            finish(by: deadline ?? now().adding(milliseconds: Self.graceMs))
            input.rejects?.rejectRemaining()
        }
        var inputIsReady = false
        while !(input.lines.isAtEnd && waiting == nil), !hasGivenUpReading(), !isRefused, input.rejects?.failure == nil {
            if inputIsReady { input.fill(isInterrupted: driver.isInterrupted) }
            if inputIsReady || waiting != nil { readEnds?.ifQuiet = now().adding(milliseconds: Self.quietMs) }
            let isFull = try offer()
            collect()
            if isRefused || (input.lines.isAtEnd && !isFull) { continue }
            setWatching(!isFull)
            // A regular file cannot be watched, and need not be: it is always ready.
            inputIsReady = !isFull && !isWatching
            turn(until: inputIsReady ? now() : readEnds.map { isFull ? $0.latest : min($0.latest, $0.ifQuiet) } ?? .distantFuture)
            if isWatching, driver.readable.contains(0) { inputIsReady = true }
        }
        deadline = .distantFuture
    }

    private func turn(until limit: Instant) {
        driver.turn(until: session.isIdle ? limit : min(limit, reach.nextCheck))
        reach.check(session.cluster)
    }

    /// Control-C also ends the writer of a pipe or socket, which may count its contents as done. So those are still read.
    package var readsAfterInterrupt: Bool {
        var status = stat()
        return fstat(STDIN_FILENO, &status) == 0 && [S_IFIFO, S_IFSOCK].contains(status.st_mode & S_IFMT)
    }

    private func hasGivenUpReading() -> Bool {
        guard driver.isInterrupted else { return false }
        guard readsAfterInterrupt else { return true }
        var ends = readEnds ?? (now().adding(milliseconds: Self.graceMs), now().adding(milliseconds: Self.quietMs))
        if waiting != nil, lateBytes < Self.lateBytesMax { ends.latest = min(stallDeadline(), now().adding(milliseconds: Self.graceMs)) }
        readEnds = ends
        guard now() >= ends.latest || driver.interruptCount > 1 else { return now() >= ends.ifQuiet && waiting == nil }
        complain("warning: interrupted after line \(input.lines.number - (waiting == nil ? 0 : 1)); the rest of standard input was not sent")
        return true
    }

    /// An interrupted command waits for a slow or throttling broker until the delivery timeout, but not for one that is gone.
    private func stallDeadline() -> Instant {
        let time: Instant = progress.flatMap { $0.count == delivered ? $0.time : nil } ?? now()
        progress = (delivered, time)
        return session.cluster.outage == nil ? .distantFuture : time.adding(milliseconds: Self.graceMs)
    }

    /// - Returns: whether the producer takes no more for now.
    private func offer() throws(SendError) -> Bool {
        defer { driver.with(0) { _, _ in } }
        let (time, instant) = (wallClock(), now())
        let partitionCount = session.cluster.view.topics[topic]?.partitions.count ?? 0
        while let record = waiting ?? input.next(at: time) {
            waiting = record
            if record.partition ?? 0 >= partitionCount {
                guard input.partition == nil, let partition = record.partition else { throw .unknownPartition(record.partition ?? -1) }
                input.rejectLine("topic \(topic) has no partition \(partition), only \(partitionCount) in all; add partitions, or pass --ignore partition")
            } else if let problem = check?(record, input.line, time) {
                input.rejectLine(problem)
            } else {
                let tag = RecordTag(number: input.lines.number, byteCount: (record.key?.count ?? 0) + (record.value?.count ?? 0))
                guard session.append(record, to: topic, from: nil, tag: tag, at: instant) else { return true }
                accepted += 1
                if readEnds != nil { lateBytes += tag.byteCount + 1 }
            }
            waiting = nil
        }
        return false
    }

    private func setWatching(_ wanted: Bool) {
        guard wanted != isWatching else { return }
        if wanted {
            isWatching = driver.watch(0)
        } else {
            driver.unwatch(0)
            isWatching = false
        }
    }

    private func didFinish(line: Int, size: Int, _ error: SessionError?) {
        guard let error else {
            input.rejects?.finish(line, isRejected: false)
            return (delivered, deliveredBytes) = (delivered + 1, deliveredBytes + size)
        }
        input.rejects?.finish(line, isRejected: true)
        failed += 1
        if case .partition(_, let cause) = error, cause.isInDoubt { inDoubt += 1 }
        // An invalid record needs its line number, while a failed batch has too many.
        if case .partition(_, .broker(.invalidRecord, _)) = error, failures?.last != line - 1 { collect() }
        if failures?.error != error { collect() }
        failures = (error, failures?.first ?? line, line, 1 + (failures?.count ?? 0))
    }

    private func collect() {
        _ = session.reports.takeWarnings()
        guard let (error, first, last, count) = failures.take(), !isUnauthorized else { return }
        let lines = count == 1 ? "line \(first)" : last - first + 1 == count ? "lines \(first) to \(last)" : "\(count) of lines \(first) to \(last)"
        switch error {
        case .partition(let place, let cause): report(cause, of: "\(lines): \(place)")
        case .topic(let name, let cause): report(cause, of: "\(lines): \(name)")
        default: input.report("\(lines): \(error)")
        }
    }

    private func report(_ error: ClientError, of subject: String) {
        input.report("\(subject): \(explain(error))")
        if case .broker(let code, _) = error, [.topicAuthorizationFailed, .clusterAuthorizationFailed].contains(code) { isUnauthorized = true }
    }

    private func finish(by deadline: Instant) {
        earlierUnconfirmedCount = session.cluster.failedConfirmationCount
        driver.with(0) { session, _ in session.close(by: deadline) }
        var noticeAt: Instant?
        while !session.isClosed, !cannotConnect, driver.interruptCount <= 1 {
            let giveUpAt: Instant = driver.isInterrupted ? stallDeadline() : .distantFuture
            if now() >= giveUpAt { break }
            if driver.isInterrupted { noticeAt = noticeAt ?? now().adding(milliseconds: 1000) }
            if now() >= noticeAt ?? .distantFuture {
                let records = session.isIdle ? "the broker to read the last records" : "\(accepted - delivered - failed) buffered records"
                complain("waiting for \(records); interrupt again to give them up")
                noticeAt = .distantFuture
            }
            turn(until: min(giveUpAt, noticeAt ?? giveUpAt))
            collect()
        }
        collect()
        if !session.isIdle { (inDoubt, failed) = (inDoubt + accepted - delivered - failed, accepted - delivered) }
    }
}
