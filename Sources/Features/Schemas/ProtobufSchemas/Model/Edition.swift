enum Edition: String, CaseIterable {
    case of2023 = "2023"
    case of2024 = "2024"

    static let unsupported: String =
        "This syntax or edition is not supported. Use syntax \"proto2\" or \"proto3\", or edition \"2023\" or \"2024\"."

    /// In `google.protobuf.Edition`.
    var number: Int { self == .of2023 ? 1000 : 1001 }

    /// Confluent's Java clients cannot parse an `edition` statement, and its registry stores such a descriptor in proto2's
    /// grammar, without the edition. Our text for a descriptor is the same, after this first line.
    var comment: String { "// This file has the features of edition \(rawValue).\n" }
}

/// The features that decide whether a payload is valid. Each declaration inherits those of its parent.
struct Features {
    private var areOverridable: Bool
    private(set) var closesEnums: Bool
    private(set) var isRequired: Bool = false
    private(set) var isDelimited: Bool = false
    private(set) var checksUTF8: Bool = true

    init(of file: ProtoFile) {
        areOverridable = file.effectiveEdition != nil
        closesEnums = !areOverridable && !file.isProto3
        self = applying(file.options)
    }

    func applying(_ options: [Option]) -> Features {
        var result = self
        for option in options where areOverridable && option.setsFeatures {
            for (key, value) in option.nestedValue.entries ?? [] {
                switch key {
                case "enum_type": result.closesEnums = value.text == "CLOSED"
                case "field_presence": result.isRequired = value.text == "LEGACY_REQUIRED"
                case "message_encoding": result.isDelimited = value.text == "DELIMITED"
                case "utf8_validation": result.checksUTF8 = value.text != "NONE"
                default: break
                }
            }
        }
        return result
    }
}
