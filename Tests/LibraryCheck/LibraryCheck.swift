@preconcurrency import Glibc
import Needletail

/// `library-check SCENARIO SERVERS [ARGUMENT...]`. The variables CA_FILE and PASSWORD turn on TLS and SCRAM.
@main
enum LibraryCheck {
    static func main() async {
        setvbuf(stdout, nil, _IOLBF, 0)
        var cluster = ClientConfiguration(servers: CommandLine.arguments[2])
        cluster.tls = getenv("CA_FILE").map { TLSOptions(caFile: String(cString: $0)) }
        cluster.sasl = getenv("PASSWORD").map { .scramSHA512(user: "admin", password: String(cString: $0)) }
        do {
            try await run(CommandLine.arguments[1], cluster, Array(CommandLine.arguments.dropFirst(3)))
        } catch {
            print("failed:", (error as? NeedletailError)?.kind.description ?? "", error)
            exit(1)
        }
    }

    private static func run(_ scenario: String, _ cluster: ClientConfiguration, _ arguments: [String])
        async throws
    {
        let (records, tasks) = (
            RecordChecks(cluster: cluster, topic: scenario), TaskChecks(cluster: cluster, name: scenario)
        )
        let handovers = HandoverChecks(cluster: cluster, name: scenario)
        let controls = ControlChecks(cluster: cluster, name: scenario)
        let concurrent = ConcurrencyChecks(cluster: cluster, name: scenario)
        switch scenario {
        case "example-service": try await serve(cluster)
        case "example-basics": try await produceAndConsume(cluster)
        case "example-copy": try await copyExactlyOnce(cluster, instance: arguments[0])
        case "example-worker":
            try await runWorker(cluster, znodes: ClientConfiguration(servers: arguments[0]))
        case "admin": try await records.admin()
        case "codecs": try await records.codecs()
        case "failures": try await records.failures()
        case "outage": try await records.outage()
        case "positions": try await records.positions()
        case "commits": try await records.commits()
        case "transactions": try await records.transactions()
        case "seeks": try await records.seeks()
        case "receipts": try await controls.receipts()
        case "handlers": try await controls.handlers()
        case "loops": try await controls.loops()
        case "outside-commits": try await controls.commitsBesideHandler()
        case "deleted-records": try await controls.deletedRecords()
        case "concurrent-order": try await concurrent.order()
        case "concurrent-skips": try await concurrent.skips()
        case "concurrent-prefix": try await concurrent.prefix()
        case "concurrent-retries": try await concurrent.retries()
        case "concurrent-prefix-after-seek": try await concurrent.prefixAfterSeek()
        case "concurrent-commits": try await concurrent.commitsAfterSeek()
        case "concurrent-seeks": try await concurrent.seeksFromOutside()
        case "concurrent-submits": try await concurrent.shortLivedSubmitters()
        case "close-beside-flush": try await concurrent.closesBesideFlush()
        case "assignments": try await controls.assignments()
        case "rebalances": try await controls.rebalances()
        case "recreated-input": try await controls.recreatedInput()
        case "registrations": try await controls.registrations()
        case "late-token": try await controls.lateToken(valid: arguments[0], expired: arguments[1])
        case "writer":
            let producer = try Producer(cluster)
            while true {
                print(try await producer.send(ProducerRecord(topic: arguments[0], value: "")).offset)
                try await Task.sleep(for: .milliseconds(100))
            }
        case "close-during-join": try await handovers.closeDuringJoin()
        case "close-while-leading": try await handovers.closeWhileLeading()
        case "zombie": try await handovers.zombie()
        case "member": try await records.member(of: arguments[0], isClassic: arguments[1] == "classic")
        case "reader":
            for try await record in try Consumer(cluster, topics: arguments) {
                print(String(decoding: record.value ?? [], as: UTF8.self))
            }
        case "tasks": try await tasks.outcomes()
        case "schedules": try await tasks.schedules()
        case "locks": try await tasks.locks()
        case "znodes": try await tasks.znodes()
        case "leader": try await tasks.lead()
        case "bench-produce": try await Benchmark(cluster, arguments).produce()
        case "bench-consume": try await Benchmark(cluster, arguments).consume()
        case "bench-calls": try await CallBenchmark(cluster, arguments).run()
        default: throw Mismatch(description: "unknown scenario \(scenario)")
        }
    }
}

struct Mismatch: Error, CustomStringConvertible {
    let description: String
}

func expect<Value: Equatable>(_ found: Value, _ wanted: Value, file: String = #fileID, line: Int = #line)
    throws
{
    if found != wanted { throw Mismatch(description: "\(file):\(line): \(found) is not \(wanted)") }
}

func expect<Value>(
    _ kind: NeedletailError.Kind, file: String = #fileID, line: Int = #line,
    from body: () async throws -> Value
) async throws {
    do { _ = try await body() } catch let error as NeedletailError {
        if error.kind == kind { return }
        throw Mismatch(description: "\(file):\(line): \(error.kind) (\(error)) is not \(kind)")
    }
    throw Mismatch(description: "\(file):\(line): no error")
}

/// Cancels `body` while it waits.
func expectCancellation(
    file: String = #fileID, line: Int = #line, of body: @escaping @Sendable () async throws -> Void
) async throws {
    let task = Task(operation: body)
    try await Task.sleep(for: .milliseconds(500))
    task.cancel()
    do { try await task.value } catch is CancellationError { return }
    throw Mismatch(description: "\(file):\(line): no cancellation")
}

extension Consumer {
    /// Like a poll, it takes the records of the last read as processed.
    func read(_ count: Int) async throws -> [ConsumerRecord] {
        try markProcessed()
        return try await prefix(count).reduce(into: []) { $0.append($1) }
    }
}

func hasInputEnded() -> Bool {
    var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
    return poll(&input, 1, 0) > 0
}
