package import Vocabulary

/// The balancer's replicated state. It holds no plans, so it is small, and each record replaces all of it.
package struct BalancerState: Hashable, Sendable {
    package static let intentsMax: Int = 200
    package static let movesMax: Int = 2000

    /// Rises with each change.
    package var version: Int64 = 0
    /// At most one for each task. One that has ended stays for a while, for the command that watches it.
    package var intents: [BalanceIntent] = []
    /// In progress. A move whose intent was cancelled continues without a throttle.
    package var moves: [ReplicaMove] = []
    /// Each node's directories that no registration lists. Their storage epochs are needed while the node is registered,
    /// or has a replica or a vote.
    package var retired: [BrokerID: [UUID128]] = [:]

    package init() {}

    package subscript(task: BalanceTask) -> BalanceIntent? { intents.first { $0.task == task } }

    /// The record of the next version.
    package func record(after change: (inout BalancerState) -> Void) -> MetadataRecord {
        var next = self
        change(&next)
        next.version = version + 1
        return .balancerSet(next)
    }

    func encode(to out: inout FieldWriter) {
        out.put(zigzag: version)
        out.put(intents) { $1.encode(to: &$0) }
        out.put(moves) { $1.encode(to: &$0) }
        out.put(retired.sorted { $0.key < $1.key }) { out, entry in
            out.put(entry.key)
            out.put(entry.value)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        version = try input.zigzag64()
        intents = try input.array(BalanceIntent.init(from:))
        moves = try input.array(ReplicaMove.init(from:))
        let nodes = try input.array { input throws(FieldError) in try (input.broker(), input.uuids()) }
        retired = Dictionary(nodes) { $1 }
    }
}
