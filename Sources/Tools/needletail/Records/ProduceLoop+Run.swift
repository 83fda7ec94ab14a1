import ArgumentParser
import Client
import ClientRuntime
import ClientSessions
import CommandSupport
import Vocabulary

/// Set-up, error reporting and the summary of `produce`.
extension ProduceLoop {
    private static let placeTimeoutMs: Int64 = 10_000

    /// - Parameter isAcknowledged: whether the broker responds to Produce requests.
    /// - Parameter copy: for input in JSON.
    func run(isAcknowledged: Bool, quiet: Bool, copy: CopyCheck?) throws {
        let first: RecordToSend? = copy == nil ? nil : peek()
        var isCopy: Bool = false
        if let copy, let first {
            isCopy = try copy.requireTarget(for: first, in: Array(input.line))
        }
        try waitForTopic()
        if let first, isCopy, let problem = copy?.problem(of: first, in: input.line, at: wallClock()) {
            throw Failure.failed("nothing was sent, because of the first record: \(problem)")
        }
        check = copy?.problem
        do { try sendInput() } catch {
            switch error {
            case .unknownPartition(let partition):
                complain(
                    "error: topic \(topic) \(partition == -1 && session.cluster.view.topics[topic]?.partitions.isEmpty != false ? "was deleted" : "has no partition \(partition)")"
                )
                try report(isAcknowledged: isAcknowledged, quiet: quiet || delivered == 0)
                throw ExitCode.failure
            }
        }
        try report(isAcknowledged: isAcknowledged, quiet: quiet)
    }

    static func explain(_ error: ClientError) -> String {
        guard case .broker(let code, _) = error else { return error.description }
        return switch code {
        case .messageTooLarge:
            "\(error); the record is too large: raise the topic's max.message.bytes, or use --compression"
        case .invalidTimestamp: "\(error); correct the timestamp, or pass --ignore timestamp"
        default: error.explained(needs: "write on the topic")
        }
    }

    private func waitForTopic() throws {
        driver.with(0) { session, _ in session.follow(topic) }
        var limit = now().adding(milliseconds: Self.placeTimeoutMs)
        let lookupLimit = now().adding(milliseconds: session.cluster.settings.requestTimeoutMs)
        var giveUpAt: Instant = .distantFuture
        while true {
            if driver.isResolving, now() < lookupLimit {
                limit = now().adding(milliseconds: Self.placeTimeoutMs)
            }
            let cluster = session.cluster
            if let topic = cluster.view.topics[topic], topic.error == .none, !topic.partitions.isEmpty {
                break
            }
            if let error = cluster.view.topics[topic]?.error, error != .none, !error.isRetriable {
                throw Failure.failed(
                    "topic \(topic): \(brokerProblem(error, nil, needs: "write on the topic, and create if it is new"))"
                )
            }
            try driver.requireAccess(cluster)
            if let reason = cluster.unreachable {
                throw Failure.unavailable(reason)
            }
            if driver.isInterrupted {
                guard readsAfterInterrupt else { throw ExitCode(130) }
                giveUpAt = min(giveUpAt, now().adding(milliseconds: Self.graceMs))
            }
            if now() >= giveUpAt || driver.interruptCount > 1 {
                complain("warning: interrupted before the topic was found; standard input was not sent")
                throw ExitCode(130)
            }
            guard now() < limit else {
                throw cluster.viewAge == 0
                    ? Failure.unavailable("no response from the broker; is it running?")
                    : Failure.failed(
                        "topic \(topic) does not exist; create it: needletail topic create \(Escape.shellWord(topic))"
                    )
            }
            driver.turn(until: min(limit, giveUpAt))
        }
    }

    private func report(isAcknowledged: Bool, quiet: Bool) throws {
        let refusal = driver.refusal(session.cluster)
        if let refusal { complain("error: \(refusal)") }
        if let failure = input.lines.failure { complain("error: \(failure)") }
        if let failure = input.rejects?.failure { complain("error: \(failure); stopped reading the input") }
        let bad = failed + input.badLines
        if !quiet || bad > 0 {
            let (did, how) = isAcknowledged ? ("delivered", "") : ("sent", ", unacknowledged")
            let records = count(delivered, "record")
            complain("\(records) \(did) to \(topic) (\(deliveredBytes) bytes)\(how), \(bad) not \(did)")
        }
        if inDoubt > 0 {
            complain("warning: \(inDoubt) of those got no response, and may have been written all the same")
        }
        if earlierUnconfirmedCount > 0 {
            complain(
                "warning: a connection ended with unacknowledged records, so some may be lost; use --acks all"
            )
        }
        let isUnconfirmed =
            session.cluster.failedConfirmationCount > earlierUnconfirmedCount
            || session.cluster.hasUnconfirmedSends
        if isUnconfirmed {
            complain(
                "error: a broker did not confirm that it has read the records, so some may be lost; use --acks all"
            )
        }
        if bad > 0 || isUnconfirmed || refusal != nil || input.lines.failure ?? input.rejects?.failure != nil
        {
            throw ExitCode.failure
        }
        if driver.isInterrupted { throw ExitCode(130) }
    }
}
