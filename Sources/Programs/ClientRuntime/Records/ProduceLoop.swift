package import Client
package import TLS
package import Vocabulary

/// Reads lines as fast as the producer takes them, until both are done.
package final class ProduceLoop {
    package enum SendError: Error { case unreachable(String), unknownPartition(Int32) }

    package let driver: SocketDriver<ProducerClient>
    package let topic: String
    package private(set) var lines: LineReader
    private var waiting: RecordToSend?  // Read, not yet accepted.
    private var accepted = 0
    package private(set) var delivered = 0
    package private(set) var deliveredBytes = 0
    package private(set) var failed = 0
    package private(set) var firstError: (TopicPartition, ClientError)?
    private var isWatching = false
    private var isUnauthorized = false

    package init(_ client: ProducerClient, tls: TLSContext?, topic: String, lines: LineReader) {
        driver = SocketDriver([client], tls: tls)
        self.topic = topic
        self.lines = lines
    }

    /// A broker refused the handshake or the credentials, or the client lacks a permission. Retrying does not help.
    private var isRefused: Bool { isUnauthorized || cannotConnect }
    private var cannotConnect: Bool { driver.handshakeFailure != nil || driver.machines[0].cluster.authenticationFailure != nil }

    /// Sends standard input and waits for the delivery reports. The topic's partitions must be known.
    package func sendInput() throws(SendError) {
        var inputIsReady = false
        while !(lines.isAtEnd && waiting == nil), !driver.isInterrupted, !isRefused {
            if inputIsReady { lines.fill() }
            let isFull = try offer()
            collect()
            if isRefused || (lines.isAtEnd && !isFull) { continue }
            setWatching(!isFull)
            // A regular file cannot be watched, and need not be: it is always ready.
            inputIsReady = !isFull && !isWatching
            driver.turn(until: inputIsReady ? now() : .distantFuture)
            if isWatching, driver.readable.contains(0) { inputIsReady = true }
            if let reason = driver.machines[0].cluster.unreachable, delivered == 0, accepted == 0 {
                throw .unreachable(reason)
            }
        }
        setWatching(false)
        finish()
    }

    /// - Returns: whether the producer takes no more for now.
    private func offer() throws(SendError) -> Bool {
        let outcome = driver.with(0) { client, now -> Producer.Admission in
            let time = wallClock()
            while let record = waiting ?? lines.next(at: time) {
                waiting = record
                // A record's id comes back with the word on it: its size is all that is wanted then.
                let size = (record.key?.count ?? 0) + (record.value?.count ?? 0)
                switch client.append(record, to: topic, id: size, at: now) {
                case .accepted:
                    accepted += 1
                    waiting = nil
                case let refusal: return refusal
                }
            }
            return .accepted
        }
        if outcome == .unknownPlace { throw .unknownPartition(waiting?.partition ?? -1) }
        return outcome == .full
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

    private func collect() {
        for report in driver.with(0, { client, _ in client.takeReports() }) {
            if let error = report.error {
                failed += report.ids.count
                if case .broker(let code, _) = error, [.topicAuthorizationFailed, .clusterAuthorizationFailed].contains(code) { isUnauthorized = true }
                firstError = firstError ?? (report.place, error)
            } else {
                delivered += report.ids.count
                deliveredBytes += report.ids.reduce(0, +)
            }
        }
    }

    private func finish() {
        driver.perform(0) { client, now in client.flush(at: now) }
        // Who was interrupted waits a moment for what is under way, and not for a broker that may never come back.
        var giveUpAt = Instant.distantFuture
        while !driver.machines[0].producer.isEmpty, now() < giveUpAt, !cannotConnect {
            if driver.isInterrupted, giveUpAt == .distantFuture { giveUpAt = now().adding(milliseconds: 3000) }
            driver.turn(until: giveUpAt)
            collect()
        }
        collect()
        if !driver.machines[0].producer.isEmpty { failed = accepted - delivered }
    }
}
