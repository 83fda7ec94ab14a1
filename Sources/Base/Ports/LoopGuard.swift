/// In debug builds, traps if a data loop or the control loop makes a call that can wait for a disk.
@usableFromInline
package enum LoopGuard {
    #if DEBUG
        @TaskLocal private static var isOnLoop: Bool = false

        /// - Parameter isOnLoop: false suspends the check, for a loop that has nothing else to do.
        package static func run<Value>(isOnLoop: Bool = true, _ body: () -> Value) -> Value {
            $isOnLoop.withValue(isOnLoop, operation: body)
        }

        package static func willBlock(_ operation: @autoclosure () -> String) {
            precondition(!isOnLoop, "an event loop would wait for a disk: \(operation())")
        }
    #else
        @inlinable @inline(__always)
        package static func run<Value>(isOnLoop: Bool = true, _ body: () -> Value) -> Value { body() }

        @inlinable @inline(__always)
        package static func willBlock(_ operation: @autoclosure () -> String) {}
    #endif
}
