// What the parser makes of a schema file: its lines, each understood by itself, none checked against another.

/// A schema file, line by line.
struct SchemaFile {
    var name: String
    var api: ApiLine?
    var messages: [MessageLine] = []
}

/// `api 12 Heartbeat listeners broker`
struct ApiLine {
    var line: Int
    var key: Int
    var name: String
}

/// `request HeartbeatRequest versions 0-4 flexible 4+`, with the fields and structures indented below it.
struct MessageLine {
    enum Kind: String {
        case request, response, header, data
        case coordinatorKey = "coordinator-key"
        case coordinatorValue = "coordinator-value"
    }
    var line: Int
    var kind: Kind
    var name: String
    var versions: VersionRange
    var flexible: VersionRange
    /// `unstable-latest`: the last version may still change, and is not offered to clients.
    var isLatestUnstable = false
    /// The leading int16 of a coordinator's keys.
    var recordType: Int?
    var fields: [FieldLine] = []
    var structs: [StructLine] = []
    var comment: [String] = []
}

/// `struct TaskIds 0+`: a structure that more than one field uses, fields indented below it.
struct StructLine {
    var line: Int
    var name: String
    var fields: [FieldLine]
}

/// `groupInstanceId: string 3+ nullable 3+ = null`, with the fields of its structure indented below it.
struct FieldLine {
    var line: Int
    var name: String
    var isArray: Bool
    var typeName: String
    var versions: VersionRange
    var nullable: VersionRange = .none
    var tag: (number: Int, versions: VersionRange)?
    var isIgnorable = false
    var defaultText: String?
    var fields: [FieldLine] = []
    var comment: [String] = []
}
