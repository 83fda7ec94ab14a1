import Synchronization
package import Vocabulary

/// Collects a broker's memory use by purpose, for the metrics and for `cluster status`.
package final class MemoryMonitor: Sendable {
    package typealias Use = (bytes: Int, limit: Int, refusals: Int)
    /// What a full limit refuses, and what the operator can do.
    package typealias Advice = (refused: String, remedy: String)

    private struct Entry {
        let purpose: MemoryBudget.Purpose
        let advice: Advice?
        let measure: @Sendable () -> Use
        var refusals: Int = 0
        var refusedAt: Instant?
    }

    /// Refused clients retry much sooner.
    private static let problemMs: Int64 = 60_000

    package let producers: MemoryAccount
    /// The large buffers of client connections.
    package let responses: MemoryAccount
    private let entries: Mutex<[Entry]> = Mutex([])

    init(producers: MemoryAccount, budget: MemoryBudget) {
        self.producers = producers
        responses = MemoryAccount(limit: min(budget[.responses], 256 << 20))
        add(.responses) { [responses] in (responses.bytes, responses.limit, responses.refusals) }
        add(
            .producers, producers,
            (
                "new producers",
                "Reuse producers. Idle ones expire within minutes. If all are needed, raise memory.budget.bytes and restart the broker. A partition holds at most 200,000."
            ))
    }

    /// - Parameter measure: is called on any thread.
    package func add(
        _ purpose: MemoryBudget.Purpose, _ advice: Advice? = nil, measure: @escaping @Sendable () -> Use
    ) {
        entries.withLock { $0.append(Entry(purpose: purpose, advice: advice, measure: measure)) }
    }

    package func add(_ purpose: MemoryBudget.Purpose, _ account: MemoryAccount, _ advice: Advice) {
        add(purpose, advice) { (account.bytes, account.limit, account.refusals) }
    }

    package var uses: [MemoryBudget.Purpose: Use] {
        Dictionary(entries.withLock { $0 }.map { ($0.purpose, $0.measure()) }) { $1 }
    }

    /// What clients have added, without the buffers.
    package var stateBytes: Int {
        entries.withLock { $0 }.reduce(0) { $0 + ($1.advice == nil ? 0 : $1.measure().bytes) }
    }

    /// Call about once a second, to date the refusals.
    package func sample(at now: Instant) {
        for (index, entry) in entries.withLock({ $0 }).enumerated() where entry.advice != nil {
            guard case let count = entry.measure().refusals, count > entry.refusals else { continue }
            entries.withLock { ($0[index].refusals, $0[index].refusedAt) = (count, now) }
        }
    }

    package func problems(of broker: BrokerID, at now: Instant) -> [(
        code: String, message: String, remedy: String
    )] {
        entries.withLock { $0 }.compactMap { entry in
            guard let advice = entry.advice, let time = entry.refusedAt,
                now.milliseconds(since: time) < Self.problemMs
            else { return nil }
            return (
                "\(entry.purpose.rawValue)_limit",
                "Broker \(broker) has reached a limit, and refused \(advice.refused) in the last minute.",
                advice.remedy
            )
        }
    }

    package func addMetrics(to page: inout MetricsPage, budget: MemoryBudget) {
        let uses = Dictionary(uniqueKeysWithValues: self.uses.map { ($0.key.rawValue, $0.value) })
        page.gauge(
            "broker_memory_budget_bytes", "The figure from which the memory limits follow.", budget.bytes)
        page.add(
            .gauge, "broker_memory_used_bytes", "Estimated memory in use.", by: "purpose",
            uses.mapValues(\.bytes))
        page.add(
            .gauge, "broker_memory_limit_bytes", "Limit on that memory.", by: "purpose",
            uses.mapValues(\.limit))
        page.add(
            .counter, "broker_memory_refusals_total", "Requests or connections that a limit has refused.",
            by: "purpose", uses.mapValues(\.refusals))
    }
}
