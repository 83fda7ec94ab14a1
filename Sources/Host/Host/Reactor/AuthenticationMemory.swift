import Vocabulary

/// The budget for what a loop's connections buffer before they have authenticated.
///
/// Over the budget, those that have held memory longest are closed. A real client holds it for one round trip, so
/// stalled connections cannot keep it out.
struct AuthenticationMemory {
    private let bytesMax: Int
    private var charges: [UInt64: (key: ConnectionKey, bytes: Int, order: Int)] = [:]
    private var total: Int = 0
    private var nextOrder: Int = 0

    static func forClients(sharedBy loops: Int, _ budget: MemoryBudget) -> AuthenticationMemory {
        AuthenticationMemory(bytesMax: max(2 << 20, budget.scaled(64 << 20) / loops))
    }

    static var forQuorum: AuthenticationMemory { AuthenticationMemory(bytesMax: 32 << 20) }

    private init(bytesMax: Int) { self.bytesMax = bytesMax }

    var isExceeded: Bool { total > bytesMax }

    /// Replaces the connection's previous charge.
    mutating func charge(_ key: ConnectionKey, bytes: Int) {
        let previous = charges[key.word]
        total += bytes - (previous?.bytes ?? 0)
        nextOrder += 1
        charges[key.word] = bytes == 0 ? nil : (key, bytes, previous?.order ?? nextOrder)
    }

    /// The connections to close. They free a quarter of the budget, so that sorting is rare.
    func excess() -> [ConnectionKey] {
        guard isExceeded else { return [] }
        var (left, keys): (Int, [ConnectionKey]) = (total, [])
        for charge in charges.values.sorted(by: { $0.order < $1.order }) where left > bytesMax / 4 * 3 {
            left -= charge.bytes
            keys.append(charge.key)
        }
        return keys
    }
}
