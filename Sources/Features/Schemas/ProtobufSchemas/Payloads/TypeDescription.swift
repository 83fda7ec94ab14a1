import Synchronization
import Vocabulary

/// An encoded google.protobuf.Type or Enum.
///
/// libprotobuf parses and indexes a description again for each record, so it is given only the fields that occur.
struct TypeDescription: Sendable {
    /// Leaves the types with a JSON form of their own complete.
    private static let alwaysCompleteMax: Int = 8

    /// All but the fields.
    var frame: [UInt8] = []
    /// The number of fields or enum values.
    var width: Int = 0
    private var fields: [[UInt8]] = []
    private var positions: [ExactText: [Int]] = [:]

    mutating func addField(_ bytes: [UInt8], names: Set<ExactText>) {
        for name in names { positions[name, default: []].append(fields.count) }
        fields.append(bytes)
    }

    /// - Parameter names: nil for all fields.
    func bytes(for names: Set<ExactText>?) -> [UInt8] {
        var output: [UInt8] = frame
        guard let names, fields.count > max(names.count, Self.alwaysCompleteMax) else {
            for field in fields { output.append(Tag.TypeMessage.fields, bytes: field) }
            return output
        }
        for position in Set(names.flatMap { positions[$0] ?? [] }).sorted() {
            output.append(Tag.TypeMessage.fields, bytes: fields[position])
        }
        return output
    }
}

/// The descriptions that conversions with one schema have needed. Validation needs none.
final class TypeDescriptions: Sendable {
    enum Key: Hashable {
        case message(ObjectIdentifier)
        case enumeration(ExactText)
    }

    private let known: Mutex<[Key: TypeDescription]> = Mutex([:])

    subscript(key: Key) -> TypeDescription? {
        get { known.withLock { $0[key] } }
        set { known.withLock { $0[key] = newValue } }
    }
}
