import SchemaModel

/// The declarations of a .proto file, with the details of its layout that the stored text keeps.
///
/// Identifiers are ASCII, so they are compared as `String`. Full names have a leading dot.
struct ProtoFile {
    struct Import {
        enum Kind: String, CaseIterable {
            case plain = "import"
            case reexported = "import public"
            case weak = "import weak"
            case option = "import option"
        }

        let name: String
        var kind: Kind = .plain
        var location: Location = Location()
    }

    private static let nameBytesMax: Int = 1024

    var syntax: String?
    var edition: Edition?
    /// The edition is in an `edition` statement, and not in `Edition.comment`.
    var statesEdition: Bool = false
    /// The text has features but no syntax, as when Confluent stores a descriptor of an edition.
    var impliesEdition: Bool = false
    /// The text has an option of confluent/meta.proto.
    var usesMeta: Bool = false
    var package: String = ""
    var imports: [Import] = []
    var options: [Option] = []
    var members: Members = Members()
    var services: [Service] = []

    var scope: String { package.isEmpty ? "" : "." + package }
    var isProto3: Bool { syntax == "proto3" }
    var effectiveEdition: Edition? { edition ?? (impliesEdition ? .of2023 : nil) }

    static func checkLength(of name: String, at location: Location?) throws(InvalidSchema) {
        guard name.utf8.count > nameBytesMax else { return }
        let reason = "The name \(TextWriter.excerpt(name)) is too long. The limit is \(nameBytesMax) bytes."
        throw location?.error(reason) ?? InvalidSchema(reason)
    }
}

/// Lines and columns count from 1.
struct Location: CustomStringConvertible {
    var line: Int32 = 0
    var column: Int32 = 0

    var description: String { "line \(line), column \(column)" }

    func error(_ reason: String) -> InvalidSchema { InvalidSchema("\(self): \(reason)") }
}

enum Visibility: String {
    case local, export

    /// In `google.protobuf.SymbolVisibility`.
    var number: Int { self == .local ? 1 : 2 }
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
    var location: Location = Location()
    var visibility: Visibility?
    var fields: [Field] = []
    var oneofs: [Oneof] = []
    var members: Members = Members()
    var reserved: [RangeStatement] = []
    var extensionRanges: [RangeStatement] = []
    var options: [Option] = []
    var isMapEntry: Bool = false
    var isMessageSet: Bool = false
    /// Declared by a `map` or `group` field instead of a `message` statement.
    var isImplicit: Bool = false

    var hasKeyAndValue: Bool {
        fields.map(\.name) == ["key", "value"] && fields.map(\.number) == [1, 2] && fields[0].kind.isMapKey
            && fields.allSatisfy { ($0.label ?? .optional) == .optional && $0.kind != .group }
    }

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
    /// Nil in a oneof, and for a proto3 field without one.
    var label: Label?
    var type: TypeName = TypeName("")
    var oneof: Int?
    var extendee: TypeName = TypeName("")
    var startsExtendBlock: Bool = false
    var isRequired: Bool = false
    /// A message that its features encode like a group.
    var isDelimited: Bool = false
    var checksUTF8: Bool = true
    /// Includes `default` and `json_name`.
    var options: [Option] = []
    /// The key and value of a `map` field, as written.
    var mapFields: [Field] = []

    var wireKind: FieldKind { isDelimited ? .group : kind }
    var hasValidNumber: Bool { number >= 1 && number <= Self.numberMax }
    var isUnresolved: Bool { kind.hasFields && !type.isResolved }
}

extension Field {
    /// A named type counts as a message until the file is linked.
    init(_ name: String, number: Int, type: TypeName) {
        let scalar = FieldKind(scalar: type.written)
        self.init(
            name: name, number: number, kind: scalar ?? .message,
            type: scalar == nil ? type : TypeName("", at: type.location))
    }
}

struct TypeName {
    /// Empty for a scalar.
    let written: String
    /// The same as `written` until it is resolved.
    var full: String
    let location: Location
    var isResolved: Bool = false

    init(_ written: String, at location: Location = Location()) {
        (self.written, full, self.location) = (written, written, location)
    }
}

struct EnumType {
    struct Value {
        let name: String
        let number: Int
        let options: [Option]
        /// A type or an earlier enum value in the enum's scope has the same name.
        var isRedeclared: Bool = false
    }

    let name: String
    let fullName: String
    var location: Location = Location()
    var visibility: Visibility?
    var values: [Value] = []
    var reserved: [RangeStatement] = []
    var options: [Option] = []
    /// A closed enum admits only its declared numbers.
    var isClosed: Bool = false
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
    var options: [Option]
}

struct NumberRange {
    let first: Int
    /// It can be less than `first`.
    let last: Int
    /// Written with `to`, which `5 to 5` is.
    var isSpelledOut: Bool = false
}

/// A `reserved` or `extensions` statement.
struct RangeStatement {
    var ranges: [NumberRange] = []
    var names: [String] = []
    var options: [Option] = []

    /// Gives the keyword `max`, which is parsed as `Int.max`, its value.
    func ending(at max: Int) -> RangeStatement {
        var copy = self
        copy.ranges = ranges.map {
            $0.last == .max ? NumberRange(first: $0.first, last: max, isSpelledOut: true) : $0
        }
        return copy
    }
}
