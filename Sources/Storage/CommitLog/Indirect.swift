/// Stores an optional value on the heap, so that it takes one word while it is nil. For large fields that most
/// logs never set.
@propertyWrapper
struct Indirect<Value: Sendable>: Sendable {
    private enum Storage {
        case empty
        indirect case value(Value)
    }

    private var storage: Storage

    init(wrappedValue: Value? = nil) { storage = wrappedValue.map(Storage.value) ?? .empty }

    var wrappedValue: Value? {
        get { if case .value(let value) = storage { value } else { nil } }
        set { self = Indirect(wrappedValue: newValue) }
    }
}

extension Indirect: Equatable where Value: Equatable {
    static func == (a: Self, b: Self) -> Bool { a.wrappedValue == b.wrappedValue }
}
