/// Stores an optional value on the heap, so that it takes one word while it is nil. For large fields that are
/// seldom set.
@propertyWrapper
@usableFromInline
package struct Indirect<Value: Sendable>: Sendable {
    @usableFromInline enum Storage: Sendable {
        case empty
        indirect case value(Value)
    }

    @usableFromInline var storage: Storage

    @inlinable
    package init(wrappedValue: Value? = nil) { storage = wrappedValue.map(Storage.value) ?? .empty }

    @inlinable package var isSet: Bool { if case .empty = storage { false } else { true } }

    @inlinable package var wrappedValue: Value? {
        get { if case .value(let value) = storage { value } else { nil } }
        set { self = Indirect(wrappedValue: newValue) }
    }
}

extension Indirect: Equatable where Value: Equatable {
    @usableFromInline package static func == (a: Self, b: Self) -> Bool { a.wrappedValue == b.wrappedValue }
}
