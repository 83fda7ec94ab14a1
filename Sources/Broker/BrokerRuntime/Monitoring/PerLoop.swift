package import Partitions
import Synchronization

/// A value that each loop publishes, and any thread reads.
package final class PerLoop<Value: Sendable>: Sendable {
    private let values: Mutex<[Int: Value]> = Mutex([:])

    package init() {}

    package func publish(_ value: Value, of loop: LoopID) { values.withLock { $0[loop.index] = value } }

    /// In the order of the loops.
    package var all: [Value] { values.withLock { $0 }.sorted { $0.key < $1.key }.map(\.value) }
}

/// A count that any thread raises. For what happens per record batch, count per loop instead.
package final class SharedCounter: Sendable {
    private let count: Atomic<UInt64> = Atomic(0)

    package init() {}

    package func add(_ amount: UInt64) { if amount > 0 { count.wrappingAdd(amount, ordering: .relaxed) } }

    package var value: UInt64 { count.load(ordering: .relaxed) }
}
