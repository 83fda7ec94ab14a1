import JSONValues
import Vocabulary

/// The types of a schema and of its imports. They refer to each other by index, since they can be recursive.
struct TypeGraph {
    let types: [AvroType]
    let root: Int
    /// The top-level type of each import.
    let importedRoots: [Int]

    subscript(index: Int) -> AvroType { _read { yield types[index] } }
}

enum TypeKind: String {
    case null, boolean, int, long, float, double, bytes, string
    case record, `enum`, fixed, array, map, union

    static let primitives: [TypeKind] = [.null, .boolean, .int, .long, .float, .double, .bytes, .string]

    var isNamed: Bool { self == .record || self == .enum || self == .fixed }
}

struct AvroType {
    let kind: TypeKind
    /// A type without a name has that of its kind, which identifies it in a union.
    let name: TypeName
    var doc: String?
    var aliases: [TypeName] = []
    /// Attributes that do not affect the encoding, including logical types.
    var properties: [(String, JSON)] = []
    /// The branches of a union, or the element type of an array or map.
    var children: [Int] = []
    var fields: [AvroField] = []
    /// Whether a record was declared with the type `error`.
    var isError: Bool = false
    var symbols: [String] = []
    var defaultSymbol: String?
    /// Of the fields or symbols.
    var positions: [ExactText: Int] = [:]
    var fixedSize: Int = 0
    var logicalType: LogicalType?

    init(_ kind: TypeKind, name: TypeName? = nil) {
        self.kind = kind
        self.name = name ?? TypeName(kind.rawValue, in: "")
    }

    /// For messages.
    var summary: String { kind.isNamed ? "\(kind.rawValue) \(quoted(name.full))" : kind.rawValue }
}

struct AvroField {
    enum Order: String { case ascending, descending, ignore }

    let name: String
    /// The name in quotes, with the colon, which every decoded record repeats.
    let jsonKey: [UInt8]
    var type: Int
    var doc: String?
    var defaultValue: JSON?
    var order: Order = .ascending
    var aliases: [String] = []
    var properties: [(String, JSON)] = []
}

struct TypeName {
    /// Empty for the null namespace.
    let namespace: String
    let simple: String
    let full: String

    /// A name with a dot ignores the enclosing namespace.
    init(_ text: String, in enclosing: String) {
        if let dot = text.utf8.lastIndex(of: UInt8(ascii: ".")) {
            namespace = String(decoding: text.utf8[..<dot], as: UTF8.self)
            simple = String(decoding: text.utf8[dot...].dropFirst(), as: UTF8.self)
        } else {
            (namespace, simple) = (enclosing, text)
        }
        full = namespace.isEmpty ? simple : namespace + "." + simple
    }

    func relative(to enclosing: String) -> String {
        namespace.exact == enclosing.exact && TypeKind(rawValue: simple) == nil ? simple : full
    }
}

/// A name for a message: short, and on one line.
func quoted(_ name: String) -> String {
    "'\(Escape.terminal(String(String.UnicodeScalarView(name.unicodeScalars.prefix(100)))))'"
}
