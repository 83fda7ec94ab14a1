package import BrokerRuntime
package import ProduceFetch
package import Records
package import Requests
package import Vocabulary

/// Validates produced batches against their schemas. One thread uses it at a time.
package final class SchemaInspector: ProduceValidator {
    /// What happens to a batch that needs more than the cached schemas and a little time.
    package enum Phase: Equatable {
        /// It is postponed.
        case onLoop
        /// Schemas are parsed. An unknown one sets `needsCatchUp`.
        case inPool
        /// An unknown schema is a violation, unless catching up has failed.
        case caughtUp(problem: String?)
    }

    private typealias Progress = (index: Int32, at: Int, named: [(index: Int32, message: String)], total: Int)

    /// About a millisecond.
    private static let loopSteps: Int = 400_000
    private static let namedMax: Int = 100

    private var needsCatchUp: Bool = false
    private let shared: SharedSchemas
    private let phase: Phase
    private var loopStepsLeft: Int = SchemaInspector.loopSteps
    private var progress: Progress?
    private var found: [(rules: SchemaValidation, count: Int, first: String)] = []

    init(_ shared: SharedSchemas, _ phase: Phase) { (self.shared, self.phase) = (shared, phase) }

    package func makeForPool() -> any ProduceValidator { SchemaInspector(shared, .inPool) }

    package func retryIfStale(on loop: LoopEnvironment, _ retry: @escaping (any ProduceValidator) -> Void)
        -> Bool
    {
        if needsCatchUp {
            loop.catchUpSchemas { [shared] in retry(SchemaInspector(shared, .caughtUp(problem: $0))) }
        }
        return needsCatchUp
    }

    package var isInterrupted: Bool { progress != nil }

    package func beginBurst() { loopStepsLeft = Self.loopSteps }

    package func inspect(_ records: UnsafeRawBufferPointer, count: Int32, _ rules: SchemaValidation)
        -> ProduceVerdict?
    {
        let snapshot = shared.current
        var checks = (
            key: FieldCheck(isKey: true, rules, snapshot, shared.cache, phase),
            value: FieldCheck(isKey: false, rules, snapshot, shared.cache, phase)
        )
        // Each continuation decompresses the batch again.
        var steps = phase == .onLoop ? loopStepsLeft : 4 * Self.loopSteps + 8 * records.count
        defer { if phase == .onLoop { loopStepsLeft = steps } }
        let start = progress.take() ?? (0, 0, [], 0)
        var (named, total, at) = (start.named, start.total, start.at)
        for index in start.index..<count {
            if steps <= 0, phase != .onLoop {
                progress = (index, at, named, total)
                return .postponed
            }
            guard let record = try? readRecord(records.bytes, &at) else {
                return .refused(.invalidRecord, message: "The records are malformed", badRecords: [])
            }
            do throws(FieldCheck.Failure) {
                try checks.key.check(record, in: records, steps: &steps)
                try checks.value.check(record, in: records, steps: &steps)
            } catch {
                switch error {
                case .invalid(let message):
                    (total, steps) = (total + 1, steps - (phase == .onLoop ? 500 : 0))
                    if named.count < Self.namedMax { named.append((index, message)) }
                case .postponed:
                    needsCatchUp = true
                    return .postponed
                case .unavailable(let reason):
                    // Producers retry this code, and know that nothing was appended.
                    return rules.rejects
                        ? .refused(
                            .notEnoughReplicas, message: "The schema registry is unavailable: \(reason)",
                            badRecords: []) : nil
                }
            }
        }
        guard let first = named.first else { return nil }
        found.append((rules, total, first.message))
        let message =
            "\(total) of \(count) records failed schema validation. Record \(first.index): \(first.message)"
        return rules.rejects ? .refused(.invalidRecord, message: message, badRecords: named) : nil
    }

    package func discardViolations() { found = [] }

    package func reportViolations(of context: RequestContext, on loop: LoopEnvironment) {
        while let (rules, count, first) = found.popLast() {
            guard let total = shared.metrics.addViolations(count, in: rules.topic, at: loop.now)
            else { continue }
            loop.turn.log(
                .warning,
                rules.rejects
                    ? "Rejected records that failed schema validation."
                    : "Accepted records that failed schema validation.",
                [
                    ("topic", rules.topic), ("principal", context.origin.principal.name.text),
                    ("client.id", String((context.clientID ?? "").unicodeScalars.prefix(255))),
                    ("reason", first), ("total", "\(total)"),
                ])
        }
    }
}
