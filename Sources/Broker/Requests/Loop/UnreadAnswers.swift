import BrokerRuntime
import Vocabulary

/// Each connection may have one answer waiting that is large, and together that can be any amount: who has most to read is let go.
struct UnreadAnswers {
    private var bytesSinceLook = 0
    /// Of all connections of the loop, about. Records in files are not among them.
    private let bytesMax: Int

    private let account: MemoryAccount

    init(_ broker: Broker) { (bytesMax, account) = (broker.config.scaledPerLoop(256 << 20), broker.memory.responses) }

    /// - Returns: those that are to be closed.
    mutating func note(_ byteCount: Int, among connections: some Collection<BrokerConnection>) -> [BrokerConnection] {
        bytesSinceLook += byteCount
        guard bytesSinceLook >= bytesMax / 8 else { return [] }
        bytesSinceLook = 0
        // Fetches stay near the account's limit by themselves.
        guard account.bytes / 2 > account.limit else { return [] }
        var unread = connections.filter { $0.output.byteCount > 0 }.sorted { ($0.output.byteCount, $0.id) < ($1.output.byteCount, $1.id) }
        var total = unread.reduce(0) { $0 + $1.output.byteCount }
        var closed: [BrokerConnection] = []
        // With a small budget, a single response can exceed the limit.
        if let largest = unread.last?.output.byteCount, largest > bytesMax / 4 { total -= min(largest, EncodedResponse.bytesMax) }
        while total > bytesMax, let most = unread.popLast() {
            total -= most.output.byteCount
            closed.append(most)
        }
        return closed
    }
}
