import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Records
import Vocabulary

/// Set-up and error reporting for `consume`.
extension ConsumeLoop {
    /// The partitions to read: those wanted, or all. Waits for the topic to be known.
    func places(_ wanted: [Int32], of topic: String) throws -> [TopicPartition] {
        driver.with(0) { client, _ in client.follow(topics) }
        let limit = now().adding(milliseconds: driver.machines[0].cluster.settings.requestTimeoutMs)
        var unknowns = 0
        var age = 0
        while true {
            let cluster = driver.machines[0].cluster
            if cluster.viewAge != age, let known = cluster.view.topics[topic] {
                age = cluster.viewAge
                if known.error == .none, !known.partitions.isEmpty {
                    return try select(wanted, of: topic)
                }
                unknowns += 1
                // A topic just created may not be known everywhere yet; one that is unknown thrice is not there.
                if unknowns >= 3 || !known.error.isRetriable {
                    throw Failure.failed(topicProblem(topic, known.error, nil))
                }
            }
            try driver.requireAccess(cluster)
            if let reason = cluster.unreachable {
                throw Failure.unavailable(reason)
            }
            if driver.isInterrupted { throw ExitCode(130) }
            guard now() < limit else {
                throw Failure.unavailable("no response from the broker; is it running?")
            }
            driver.turn(until: limit)
        }
    }

    func select(_ wanted: [Int32], of topic: String) throws -> [TopicPartition] {
        let partitions = view.topics[topic]?.partitions.count ?? 0
        if let bad = wanted.first(where: { $0 < 0 || $0 >= partitions }) {
            throw Failure.failed(
                "topic \(topic) has no partition \(bad); valid partitions are 0 to \(partitions - 1)")
        }
        let numbers = wanted.isEmpty ? Array(0..<Int32(partitions)) : Set(wanted).sorted()
        return numbers.map { TopicPartition(topic: topic, partition: $0) }
    }

    func assign(_ place: TopicPartition, from start: ReadStart, until stop: ReadStop) {
        driver.with(0) { client, _ in
            client.assign(place, from: start, until: limits[place].map { .atEndOr(before: $0) } ?? stop)
        }
    }

    func turn(until limit: Instant = .distantFuture) throws {
        do { try poll(until: limit) } catch {
            throw Failure.failed(
                "\(error.place): the records after offset \(error.from) cannot be read: \(error.cause)")
        }
        try driver.requireAccess(driver.machines[0].cluster)
    }

    func finish() throws {
        flush()
        for (place, error) in failures { complain("error: \(place): \(explain(error, in: place.topic))") }
        if let problem = output.problem {
            throw Failure.failed("cannot write to standard output: \(problem)")
        }
        if !failures.isEmpty { throw ExitCode.failure }
    }

    /// Comes last, so that a group has committed the records that were printed.
    func reportDecoding() throws {
        if let decoderFailure { throw decoderFailure }
        if undecoded > 0 { throw Failure.failed("\(count(undecoded, "record")) could not be decoded") }
    }

    private func explain(_ error: ClientError, in topic: String) -> String {
        if case .broker(.offsetOutOfRange, _) = error {
            return
                "offset out of range; run 'needletail topic describe \(Escape.shellWord(topic))' to see the start and end offsets"
        }
        return error.explained(needs: "read on the topic")
    }
}
