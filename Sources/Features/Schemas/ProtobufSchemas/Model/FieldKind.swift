/// `FieldDescriptorProto.Type`.
enum FieldKind: UInt8 {
    case double = 1
    case float, int64, uint64, int32, fixed64, fixed32, bool, string, group, message, bytes, uint32
    case `enum`, sfixed32, sfixed64, sint32, sint64

    private static let keywords: [String] = [
        "double", "float", "int64", "uint64", "int32", "fixed64", "fixed32", "bool", "string", "group",
        "message", "bytes", "uint32", "enum", "sfixed32", "sfixed64", "sint32", "sint64",
    ]

    init?(scalar keyword: String) {
        guard let index = Self.keywords.firstIndex(of: keyword),
            let kind = FieldKind(rawValue: UInt8(index + 1)),
            !kind.hasFields, kind != .enum
        else { return nil }
        self = kind
    }

    var isMapKey: Bool {
        self == .string || (isPackable && self != .enum && self != .float && self != .double)
    }
    var keyword: String { Self.keywords[Int(rawValue) - 1] }
    var hasFields: Bool { self == .message || self == .group }
    var isPackable: Bool { wireType != .delimited && self != .group }

    var wireType: WireType {
        switch self {
        case .int32, .int64, .uint32, .uint64, .sint32, .sint64, .bool, .enum: .varint
        case .double, .fixed64, .sfixed64: .fixed64
        case .float, .fixed32, .sfixed32: .fixed32
        case .string, .bytes, .message: .delimited
        case .group: .startGroup
        }
    }

    /// Kinds of one family can read each other's values.
    var family: FieldKind {
        switch self {
        case .int32, .uint32, .uint64, .bool, .enum: .int64
        case .sint32: .sint64
        case .sfixed32: .fixed32
        case .sfixed64: .fixed64
        case .string: .bytes
        default: self
        }
    }
}

package enum WireType: UInt8 { case varint, fixed64, delimited, startGroup, endGroup, fixed32 }
