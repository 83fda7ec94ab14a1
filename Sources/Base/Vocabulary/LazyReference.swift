public import Synchronization

/// Like `AtomicLazyReference`, whose loads are not specialized and take 770 instructions each.
@usableFromInline
package struct LazyReference<Instance: AnyObject & Sendable>: ~Copyable, Sendable {
    @usableFromInline let address: Atomic<UInt> = Atomic(0)

    @inlinable package init() {}

    deinit { Self.instance(at: address.load(ordering: .acquiring))?.release() }

    @inlinable package func load() -> Instance? {
        Self.instance(at: address.load(ordering: .acquiring))?.takeUnretainedValue()
    }

    /// Needs no retain, because the instance is never replaced.
    @inline(__always)
    @inlinable package func read<Value>(_ body: (Instance) -> Value) -> Value? {
        Self.instance(at: address.load(ordering: .acquiring))?._withUnsafeGuaranteedRef(body)
    }

    /// - Returns: the instance that was stored first.
    package func storeIfNil(_ instance: Instance) -> Instance {
        let new = Unmanaged.passRetained(instance)
        let old = address.compareExchange(
            expected: 0, desired: UInt(bitPattern: new.toOpaque()), ordering: .acquiringAndReleasing
        ).original
        guard let first = Self.instance(at: old) else { return instance }
        new.release()
        return first.takeUnretainedValue()
    }

    @inlinable static func instance(at address: UInt) -> Unmanaged<Instance>? {
        guard let pointer = UnsafeRawPointer(bitPattern: address) else { return nil }
        return Unmanaged.fromOpaque(pointer)
    }
}
