extension StructRenderer {
    func renderRead(_ out: inout SourceText) {
        let head = "package init(_ frame: RawSpan, _ at: inout Int, version: Int16) throws(WireError)"
        renderCodec(
            head, &out, statement: { "self.\($0.name) = try \(reader($0, nullable: $1, flexible: flexible))" },
            tags: renderTags)
    }

    private func renderTags(_ out: inout SourceText) {
        let place = "\"\(structure.path)\""
        guard !taggedFields.isEmpty else { return out.line("try skipTags(frame, &at, \(place))") }
        out.line("var tagsLeft: UInt32 = try readUVarint(frame, &at, \(place))")
        out.block("while let tag = try nextTag(frame, &at, &tagsLeft, \(place))") { out in
            out.line("switch tag.number {")
            for field in taggedFields {
                let condition = tagCondition(field).map { " where \($0)" } ?? ""
                out.line("case \(field.tag!.number)\(condition):")
                let value = reader(field, nullable: field.isNullable, flexible: "true")
                out.line("    self.\(field.name) = try \(value)")
            }
            out.line("default:")
            out.line("    at = tag.end")
            out.line("}")
            out.line("try checkEnd(of: tag, at, \(place))")
        }
    }

    private func reader(_ field: FieldModel, nullable: Bool, flexible: String) -> String {
        let null = nullable ? "Nullable" : ""
        let structReader = field.tag == nil ? "readNullableStruct" : "readTaggedStruct"
        let compact = "flexible: \(flexible), \(label(field))"
        switch field.type {
        case .bool, .int8, .int16, .int32, .int64, .uint16, .uint32, .float64, .uuid:
            return "read\(codecName(ofScalar: field.type))(frame, &at, \(label(field)))"
        case .string: return "read\(null)String(frame, &at, \(compact))"
        case .bytes: return "read\(null)Bytes(frame, &at, \(compact))"
        case .structure(let name):
            return nullable
                ? "\(structReader)(frame, &at, version: version, \(label(field)))"
                : "\(name)(frame, &at, version: version)"
        case .array(.string, _): return "read\(null)Strings(frame, &at, \(compact))"
        case .array(.uuid, _): return "read\(null)UUIDs(frame, &at, \(compact))"
        case .array(.structure, let sizeMin):
            return "read\(null)Array(frame, &at, version: version, flexible: \(flexible), "
                + "elementSizeMin: \(sizeMin), \(label(field)))"
        case .array: return "read\(null)Integers(frame, &at, \(compact))"
        }
    }
}
