/// Stores an optional value on the heap, so that it takes one word while it is nil. For large fields that are
/// seldom set.
@propertyWrapper
package struct Indirect<Value: Sendable>: Sendable {
    private enum Storage {
        case empty
        indirect case value(Value)
    }

    private var storage: Storage

    package init(wrappedValue: Value? = nil) { storage = wrappedValue.map(Storage.value) ?? .empty }

    package var isSet: Bool { if case .empty = storage { false } else { true } }

    package var wrappedValue: Value? {
        get { if case .value(let value) = storage { value } else { nil } }
        set { self = Indirect(wrappedValue: newValue) }
    }
}

extension Indirect: Equatable where Value: Equatable {
    package static func == (a: Self, b: Self) -> Bool { a.wrappedValue == b.wrappedValue }
}
