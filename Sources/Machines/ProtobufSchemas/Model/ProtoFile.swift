/// The declarations of a .proto file, with the details of its layout that the stored text keeps.
///
/// Identifiers are ASCII, so they are compared as `String`. Full names have a leading dot.
struct ProtoFile {
    struct Import {
        enum Kind: String, CaseIterable {
            case plain = "import"
            case reexported = "import public"
            case weak = "import weak"
        }

        let name: String
        var kind: Kind = .plain
    }

    var syntax: String?
    var package: String = ""
    var imports: [Import] = []
    var options: [Option] = []
    var members: Members = Members()
    var services: [Service] = []

    var scope: String { package.isEmpty ? "" : "." + package }
}

/// What both a file and a message can declare.
struct Members {
    var messages: [MessageType] = []
    var enums: [EnumType] = []
    var extensions: [Field] = []

    /// The messages that a payload's message indexes count.
    var declaredMessages: [MessageType] { messages.filter { !$0.isImplicit } }

    /// At any depth, each before those nested in it.
    var allMessages: [MessageType] {
        var all = messages
        var next = 0
        while next < all.count {
            all += all[next].members.messages
            next += 1
        }
        return all
    }
}

struct MessageType {
    struct Oneof {
        let name: String
        let options: [Option]
    }

    let name: String
    let fullName: String
    var fields: [Field] = []
    var oneofs: [Oneof] = []
    var members: Members = Members()
    var reserved: [RangeStatement] = []
    var extensionRanges: [RangeStatement] = []
    var options: [Option] = []
    var isMapEntry: Bool = false
    /// Declared by a `map` or `group` field instead of a `message` statement.
    var isImplicit: Bool = false

    /// The fields of each oneof. Those that stand for a proto3 `optional` have none.
    var oneofFields: [[Field]] {
        var result = [[Field]](repeating: [], count: oneofs.count)
        for field in fields { if let oneof = field.oneof { result[oneof].append(field) } }
        return result
    }
}

struct Field {
    enum Label: String { case optional, required, repeated }

    static let numberMax: Int = (1 << 29) - 1

    let name: String
    let number: Int
    var kind: FieldKind
    /// Nil where the text has no label.
    var label: Label?
    var type: TypeName = TypeName("")
    var oneof: Int?
    var extendee: TypeName = TypeName("")
    var startsExtendBlock: Bool = false
    /// Includes `default` and `json_name`.
    var options: [Option] = []
}

struct TypeName {
    let written: String
    /// The same as `written` until the file is linked.
    var full: String

    init(_ written: String) { (self.written, full) = (written, written) }
}

struct EnumType {
    struct Value {
        let name: String
        let number: Int
        let options: [Option]
    }

    let name: String
    let fullName: String
    var values: [Value] = []
    var reserved: [RangeStatement] = []
    var options: [Option] = []
    /// A proto2 enum admits only its declared numbers.
    let isClosed: Bool
}

struct Service {
    struct Method {
        let name: String
        var input: TypeName
        var output: TypeName
        let streamsInput: Bool
        let streamsOutput: Bool
        let options: [Option]
    }

    let name: String
    var methods: [Method] = []
    let options: [Option]
}

/// A `reserved` or `extensions` statement.
struct RangeStatement {
    var ranges: [ClosedRange<Int>] = []
    /// The starts of the ranges that are written with `to`, which `5 to 5` is.
    var spelledOut: Set<Int> = []
    var names: [String] = []
    var options: [Option] = []
    /// The index of its first token, or zero in a descriptor.
    var position: Int = 0
}

struct Option {
    typealias Entry = (key: String, value: Value)

    enum Value {
        case string([UInt8])
        /// A number, Boolean or enum value.
        case word(String)
        case list([Value])
        case message([Entry])

        var items: [Value] { if case .list(let items) = self { items } else { [self] } }
        var entries: [Entry]? { if case .message(let entries) = self { entries } else { nil } }
    }

    struct NamePart {
        let name: String
        var isExtension: Bool = false
    }

    /// Of the parts of a name and the messages in its value, together.
    static let depthMax: Int = 32

    /// Never empty. `(a.b).c` has two parts.
    let path: [NamePart]
    let value: Value
}

/// Groups the values by key, in the order in which the keys first appear.
func grouped<Value>(_ pairs: [(key: String, value: Value)]) -> [(key: String, values: [Value])] {
    var indexes: [String: Int] = [:]
    var groups: [(key: String, values: [Value])] = []
    for (key, value) in pairs {
        if let index = indexes[key] {
            groups[index].values.append(value)
        } else {
            indexes[key] = groups.count
            groups.append((key, [value]))
        }
    }
    return groups
}
