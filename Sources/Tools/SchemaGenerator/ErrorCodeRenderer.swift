/// Writes a response's `forEachErrorCode`, which visits its error fields at every depth.
struct ErrorCodeRenderer {
    let message: MessageModel
    let attribute: String

    func render(_ out: inout SourceText) {
        out.line(attribute)
        out.block("package func forEachErrorCode(version: Int16, _ visit: (Int16) -> Void)") { out in
            render(message.body, value: "self", depth: 0, &out)
        }
    }

    private func render(_ structure: StructModel, value: String, depth: Int, _ out: inout SourceText) {
        let versions = StructRenderer(structure: structure, codecAttribute: "", flexibleFrom: nil)
        for field in structure.fields where holdsErrorCode(field) {
            out.block(if: versions.condition(field.versions, within: structure.span)) { out in
                render(field, of: value, depth: depth, &out)
            }
        }
    }

    private func render(_ field: FieldModel, of value: String, depth: Int, _ out: inout SourceText) {
        let (path, element) = ("\(value).\(field.name)", "element\(depth)")
        guard let nested = structure(of: field.type) else {
            return out.line("if \(path) != 0 { visit(\(path)) }")
        }
        var head = "if let \(element) = \(path)"
        if case .array = field.type {
            head = "for \(element) in \(path)\(field.isNullable ? " ?? []" : "")"
        } else if !field.isNullable {
            return render(nested, value: path, depth: depth, &out)
        }
        out.block(head) { out in render(nested, value: element, depth: depth + 1, &out) }
    }

    private func holdsErrorCode(_ field: FieldModel) -> Bool {
        if let nested = structure(of: field.type) { return nested.fields.contains(where: holdsErrorCode) }
        // The topic was created, and only its configs are withheld.
        if field.name == "topicConfigErrorCode" { return false }
        return field.type == .int16 && (field.name == "errorCode" || field.name.hasSuffix("ErrorCode"))
    }

    private func structure(of type: FieldType) -> StructModel? {
        switch type {
        case .structure(let name): message.structs.first { $0.name == name }
        case .array(let element, _): structure(of: element)
        default: nil
        }
    }
}
