package import Partitions
import Vocabulary

/// One loop's work in the host's pool, and what the loop does when each item returns.
package final class BackgroundWork {
    private struct Pending {
        let work: any Work
        let connection: UInt64?
        let completion: () -> Void
    }

    private final class SingleStep<Value>: Work, @unchecked Sendable {
        private let body: @Sendable () -> Value
        private(set) var value: Value?

        init(_ body: @escaping @Sendable () -> Value) { self.body = body }

        func step() -> Bool {
            value = body()
            return false
        }
    }

    private let loop: LoopID
    private let turn: LoopTurn
    private var pending: [ObjectIdentifier: Pending] = [:]
    private var byConnection: [UInt64: [ObjectIdentifier]] = [:]

    package init(loop: LoopID, turn: LoopTurn) {
        self.loop = loop
        self.turn = turn
    }

    /// - Parameter connection: if it closes first, the work is dropped and `completion` is not called.
    @inline(never)
    package func run(
        _ work: any Work, in place: WorkPlace = .shared, for connection: BrokerConnection? = nil,
        completion: @escaping () -> Void
    ) {
        if connection?.isClosed == true { return }
        let key = ObjectIdentifier(work)
        let previous = pending.updateValue(
            Pending(work: work, connection: connection?.id, completion: completion), forKey: key)
        invariant(previous == nil, "\(type(of: work)) is already running")
        if let connection { byConnection[connection.id, default: []].append(key) }
        turn.emit(.work(WorkRequest(work, for: connection?.workClient, loop: loop, in: place)))
    }

    /// For work of a single step.
    package func run<Value>(
        in place: WorkPlace, _ body: @escaping @Sendable () -> Value, completion: @escaping (Value) -> Void
    ) {
        let work = SingleStep(body)
        run(work, in: place) { work.value.map(completion) }
    }

    package func finished(_ work: any Work) {
        let key = ObjectIdentifier(work)
        guard let done = pending.removeValue(forKey: key) else { return }
        if let connection = done.connection {
            byConnection[connection]?.removeAll { $0 == key }
            if byConnection[connection]?.isEmpty == true { byConnection[connection] = nil }
        }
        done.completion()
    }

    package func drop(of connection: BrokerConnection) {
        for key in byConnection.removeValue(forKey: connection.id) ?? [] { pending[key] = nil }
    }
}
