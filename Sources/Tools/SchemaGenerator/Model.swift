// What the resolver makes of the parsed files: everything named is found, every type is known, versions agree.

/// All schemas together.
struct ProtocolModel {
    var apis: [ApiModel] = []  // By key.
    var records: [RecordModel] = []  // By file.
}

/// One API: its request and its response.
struct ApiModel {
    var key: Int
    var name: String
    var request: MessageModel
    var response: MessageModel
}

/// What is stored in one kind of record: a coordinator's key and value, or one structure.
struct RecordModel {
    var name: String
    var messages: [MessageModel]
}

/// A message with the structures that it is made of, flat.
struct MessageModel {
    var name: String
    /// What it is, for the doc comment: `request of api 12`.
    var role: String
    var validVersions: ClosedRange<Int>
    /// Without a last version that may still change.
    var stableVersions: ClosedRange<Int>
    /// Nil when no version is flexible.
    var flexibleFrom: Int?
    var recordType: Int?
    var body: StructModel
    var structs: [StructModel]
    var comment: [String]
}

/// A structure: the message itself, or one within it.
struct StructModel {
    var name: String
    /// What errors name: `MetadataRequest.topics`.
    var path: String
    /// The versions in which it can be met: no code is needed for others.
    var span: ClosedRange<Int>
    var fields: [FieldModel]
    /// Whether it is compared with its default, as the value of a tagged field. Only these are Equatable: for
    /// all structures it would be a fifth of the room's code.
    var isCompared = false
}

struct FieldModel {
    var name: String
    var type: FieldType
    var versions: VersionRange
    var nullable: VersionRange
    var tag: Tag?
    var isIgnorable: Bool
    var defaultValue: DefaultValue
    var comment: [String]

    struct Tag {
        var number: Int
        var versions: VersionRange
    }
    var isNullable: Bool { !nullable.isEmpty }
}

indirect enum FieldType: Equatable, Sendable {
    case bool, int8, int16, int32, int64, uint16, uint32, float64, uuid
    case string
    /// `bytes`, and `records` too: what lies in them is another room's matter.
    case bytes
    case structure(String)
    case array(FieldType, elementSizeMin: Int)

    /// The size of all values of a type, where it is the same for all.
    var fixedSize: Int? {
        switch self {
        case .bool, .int8: 1
        case .int16, .uint16: 2
        case .int32, .uint32: 4
        case .int64, .float64: 8
        case .uuid: 16
        case .string, .bytes, .structure, .array: nil
        }
    }
}

enum DefaultValue: Equatable {
    case null
    /// Zero, false, no elements, no characters, all fields at their defaults.
    case empty
    case integer(String)
    case bool(Bool)
    case string(String)
}
