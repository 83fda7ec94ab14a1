/// Writes one structure: its fields, and how it is read, measured and written.
struct StructRenderer {
    let structure: StructModel
    let codecAttribute: String
    /// The message's; nil when it has no flexible version.
    let flexibleFrom: Int?

    func render(_ out: inout SourceText) {
        for field in structure.fields {
            out.lines(field.comment.map { "/// \($0)" })
            let note = field.versions.covers(structure.span) ? "" : "  // \(spelled(field.versions))"
            out.line("package var \(declared(field)): \(swiftType(field)) = \(initialValue(field))\(note)")
        }
        out.line()
        out.line("package init() {}")
        out.line()
        renderMemberwiseInit(&out)
        renderRead(&out)
        out.line()
        renderSize(&out)
        out.line()
        renderWrite(&out)
    }

    /// Swift's own memberwise initializer is not visible outside the module.
    private func renderMemberwiseInit(_ out: inout SourceText) {
        guard !structure.fields.isEmpty else { return }
        let parameters = structure.fields.map { "\(declared($0)): \(swiftType($0)) = \(initialValue($0))" }
        out.block("package init(\(parameters.joined(separator: ", ")))") { out in
            out.lines(structure.fields.map { "self.\($0.name) = \(declared($0))" })
        }
        out.line()
    }

    // MARK: What read, size and write share

    var span: ClosedRange<Int> { structure.span }
    var plainFields: [FieldModel] { structure.fields.filter { $0.tag == nil } }
    var taggedFields: [FieldModel] {
        structure.fields.filter { $0.tag != nil }.sorted { $0.tag!.number < $1.tag!.number }
    }

    /// Whether a version is flexible, as an expression: known, or the local that `flexibleLocal` declares.
    var flexible: String {
        guard let flexibleFrom, flexibleFrom <= span.upperBound else { return "false" }
        return flexibleFrom <= span.lowerBound ? "true" : "flexible"
    }

    /// Picked once per structure.
    var flexibleLocal: [String] {
        flexible == "flexible" ? ["let flexible: Bool = version >= \(flexibleFrom!)"] : []
    }

    func label(_ field: FieldModel) -> String { "\"\(structure.path).\(field.name)\"" }

    /// When a field with `versions` is there, given that the version is within `span`; nil for always.
    func condition(_ versions: VersionRange, within span: ClosedRange<Int>) -> String? {
        guard let reach = versions.clamped(to: span) else { return "false" }
        let low = reach.lowerBound > span.lowerBound ? "version >= \(reach.lowerBound)" : nil
        let high = reach.upperBound < span.upperBound ? "version <= \(reach.upperBound)" : nil
        if low != nil, high != nil, reach.count == 1 { return "version == \(reach.lowerBound)" }
        let parts = [low, high].compactMap { $0 }
        return parts.isEmpty ? nil : parts.joined(separator: " && ")
    }

    /// Groups neighbours that are there in the same versions, so that each group needs one test.
    func grouped(_ fields: [FieldModel]) -> [(condition: String?, fields: [FieldModel])] {
        var groups: [(condition: String?, fields: [FieldModel])] = []
        for field in fields {
            let condition = condition(field.versions, within: span)
            if !groups.isEmpty, groups[groups.count - 1].condition == condition {
                groups[groups.count - 1].fields.append(field)
            } else {
                groups.append((condition, [field]))
            }
        }
        return groups
    }

    /// When a tagged field can be there, given that the version is flexible.
    func tagCondition(_ field: FieldModel) -> String? {
        let low = max(span.lowerBound, flexibleFrom ?? 0)
        let first = max(field.versions.first, field.tag!.versions.first)
        return condition(VersionRange(first: first, last: field.versions.last), within: low...span.upperBound)
    }

    /// An expression that is true when a field has its default value.
    func isDefault(_ field: FieldModel) -> String {
        let value = "self.\(field.name)"
        switch (field.type, field.defaultValue) {
        case (.bool, _): return field.defaultValue == .empty ? "!\(value)" : value
        case (.string, .empty), (.bytes, .empty), (.array, .empty):
            return field.isNullable ? "\(value)?.isEmpty ?? true" : "\(value).isEmpty"
        default: return "\(value) == \(initialValue(field))"
        }
    }

    func isNotDefault(_ field: FieldModel) -> String {
        let value = "self.\(field.name)"
        switch (field.type, field.defaultValue) {
        case (.bool, _): return field.defaultValue == .empty ? value : "!\(value)"
        case (.string, .empty), (.bytes, .empty), (.array, .empty):
            return field.isNullable ? "\(value)?.isEmpty != true" : "!\(value).isEmpty"
        default: return "\(value) != \(initialValue(field))"
        }
    }

    // MARK: Declarations

    private static let keywords: Set<String> = [
        "as", "case", "class", "default", "defer", "do", "else", "enum", "extension", "for", "func", "import",
        "in",
        "init", "internal", "is", "let", "operator", "private", "protocol", "public", "repeat", "return",
        "self",
        "static", "struct", "switch", "throw", "try", "typealias", "var", "where", "while",
    ]

    private func declared(_ field: FieldModel) -> String {
        Self.keywords.contains(field.name) ? "`\(field.name)`" : field.name
    }

    private func swiftType(_ field: FieldModel) -> String {
        swiftType(field.type) + (field.isNullable ? "?" : "")
    }

    private func swiftType(_ type: FieldType) -> String {
        switch type {
        case .bool: "Bool"
        case .int8: "Int8"
        case .int16: "Int16"
        case .int32: "Int32"
        case .int64: "Int64"
        case .uint16: "UInt16"
        case .uint32: "UInt32"
        case .float64: "Double"
        case .uuid: "UUID128"
        case .string: "String"
        case .bytes: "[UInt8]"
        case .structure(let name): name
        case .array(let element, _): "[\(swiftType(element))]"
        }
    }

    private func initialValue(_ field: FieldModel) -> String {
        switch field.defaultValue {
        case .null: return "nil"
        case .integer(let text), .string(let text): return text
        case .bool(let value): return value ? "true" : "false"
        case .empty: break
        }
        switch field.type {
        case .bool: return "false"
        case .uuid: return "UUID128.zero"
        case .string: return "\"\""
        case .bytes, .array: return "[]"
        case .structure(let name): return "\(name)()"
        default: return "0"
        }
    }

    private func spelled(_ versions: VersionRange) -> String {
        guard let last = versions.last else { return "\(versions.first)+" }
        return last == versions.first ? "\(last)" : "\(versions.first)-\(last)"
    }

    /// The body of a reader or a writer: the plain fields by version, and then the tagged ones.
    func renderCodec(
        _ head: String, _ out: inout SourceText, statement: (FieldModel, _ nullable: Bool) -> String,
        tags: (inout SourceText) -> Void
    ) {
        out.line(codecAttribute)
        out.block(head) { out in
            out.lines(flexibleLocal)
            for group in grouped(plainFields) {
                out.block(if: group.condition) { out in
                    for field in group.fields { render(field, &out, statement) }
                }
            }
            if flexible != "false" { out.block(if: flexible == "true" ? nil : flexible, tags) }
        }
    }

    private func render(_ field: FieldModel, _ out: inout SourceText, _ statement: (FieldModel, Bool) -> String) {
        guard let reach = field.versions.clamped(to: span), field.nullable.clamped(to: reach) != nil else {
            return out.line(statement(field, false))
        }
        guard let condition = condition(field.nullable, within: reach) else { return out.line(statement(field, true)) }
        out.line("if \(condition) {")
        out.line("    \(statement(field, true))")
        out.line("} else {")
        out.line("    \(statement(field, false))")
        out.line("}")
    }

    /// As in `readInt32` and `writeInt32`.
    func codecName(ofScalar type: FieldType) -> String {
        type == .float64 ? "Float64" : type == .uuid ? "UUID" : swiftType(type)
    }
}
