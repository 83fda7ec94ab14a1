import Synchronization

/// Holds a per-broker object of a higher module. It is created on first use.
package final class SharedSlot: Sendable {
    private let value: Mutex<(any Sendable)?> = Mutex(nil)

    package func get<Value: Sendable>(_ make: () -> Value) -> Value {
        value.withLock {
            let found = $0 as? Value ?? make()
            $0 = found
            return found
        }
    }
}
