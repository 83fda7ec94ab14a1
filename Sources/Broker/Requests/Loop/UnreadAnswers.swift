import BrokerRuntime
import Vocabulary

/// Each connection may have one answer waiting that is large, and together that can be any amount: who has most to read is let go.
struct UnreadAnswers {
    private var bytesSinceLook = 0
    /// Of all connections of the loop, about. Records in files are not among them.
    private let bytesMax: Int

    private let account: MemoryAccount
    private(set) var progress: [UInt64: Int] = [:]

    static let stallMs: Int64 = 10_000

    init(_ broker: Broker) { (bytesMax, account) = (broker.config.scaledPerLoop(256 << 20), broker.memory.responses) }

    /// Call it every `stallMs` while any connection holds a counted buffer.
    /// - Returns: those that have read nothing since the last call, if fetches wait for their memory.
    mutating func stalled(among connections: some Collection<BrokerConnection>) -> [BrokerConnection] {
        let last: [UInt64: Int] = exchange(&progress, with: [:])
        for connection in connections { progress[connection.id] = connection.output.progress }
        guard account.freeBytes == 0 else { return [] }
        return connections.filter { progress[$0.id] != nil && progress[$0.id] == last[$0.id] }.sorted { $0.id < $1.id }
    }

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
