package import Client
package import TLS
import Vocabulary

/// Reads lines as fast as the producer takes them, until both are done.
package final class ProduceLoop {
    package enum SendError: Error { case unreachable(String), unknownPartition(Int32) }

    package let driver: SocketDriver<ProducerClient>
    package let topic: String
    package private(set) var input: RecordInput
    private let explain: (ClientError) -> String
    private var waiting: RecordToSend?  // Read, not yet accepted.
    private var accepted = 0
    package private(set) var delivered = 0
    package private(set) var deliveredBytes = 0
    package private(set) var failed = 0
    private var isWatching = false
    private var isUnauthorized = false

    /// A record's id holds its line number above its size, which is all that a delivery report needs.
    private static let sizeBits = 29

    /// - Parameter explain: describes why records were not delivered.
    package init(_ client: ProducerClient, tls: TLSContext?, topic: String, input: RecordInput, explain: @escaping (ClientError) -> String) {
        driver = SocketDriver([client], tls: tls)
        self.topic = topic
        self.input = input
        self.explain = explain
    }

    /// A broker refused the handshake or the credentials, or the client lacks a permission. Retrying does not help.
    private var isRefused: Bool { isUnauthorized || cannotConnect }
    private var cannotConnect: Bool { driver.handshakeFailure != nil || driver.machines[0].cluster.authenticationFailure != nil }

    /// Sends standard input and waits for the delivery reports. The topic's partitions must be known.
    package func sendInput() throws(SendError) {
        defer { input.rejects?.rejectRemaining() }
        var inputIsReady = false
        while !(input.lines.isAtEnd && waiting == nil), !driver.isInterrupted, !isRefused, input.rejects?.failure == nil {
            if inputIsReady { input.fill() }
            let isFull = try offer()
            collect()
            if isRefused || (input.lines.isAtEnd && !isFull) { continue }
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
            while let record = waiting ?? input.next(at: time) {
                waiting = record
                let size = (record.key?.count ?? 0) + (record.value?.count ?? 0)
                switch client.append(record, to: topic, id: input.lines.number << Self.sizeBits | size, at: now) {
                case .accepted:
                    accepted += 1
                    waiting = nil
                case .unknownPlace where input.partition == nil && record.partition != nil:
                    let count = client.cluster.view.topics[topic]?.partitions.count ?? 0
                    input.rejectLine("topic \(topic) has no partition \(record.partition!), only \(count) in all; add partitions, or pass --ignore partition")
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
            if let rejects = input.rejects {
                for id in report.ids { rejects.finish(id >> Self.sizeBits, isRejected: report.error != nil) }
            }
            if let error = report.error {
                failed += report.ids.count
                if !isUnauthorized { input.report("\(Self.lines(of: report.ids)): \(report.place): \(explain(error))") }
                if case .broker(let code, _) = error, [.topicAuthorizationFailed, .clusterAuthorizationFailed].contains(code) { isUnauthorized = true }
            } else {
                delivered += report.ids.count
                deliveredBytes += report.ids.reduce(0) { $0 + $1 & (1 << Self.sizeBits - 1) }
            }
        }
    }

    private static func lines(of ids: [Int]) -> String {
        let (first, last) = (ids[0] >> sizeBits, ids[ids.count - 1] >> sizeBits)
        if ids.count == 1 { return "line \(first)" }
        return last - first + 1 == ids.count ? "lines \(first) to \(last)" : "\(ids.count) of lines \(first) to \(last)"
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
