import CYAML

/// A YAML value. Scalars stay text, so that `no` and `1.10` are what they were written as.
package struct YAMLNode {
    package typealias Entry = (key: String, line: Int, value: YAMLNode)

    package enum Content {
        /// Empty for null.
        case scalar(String)
        case list([YAMLNode])
        case mapping([Entry])
    }

    package static let nullWords: [String] = ["", "~", "null", "Null", "NULL"]

    package let content: Content
    /// Where it begins. For a block scalar, where its text does.
    package let line: Int
    /// Tells null from a quoted empty string.
    package var isNull: Bool = false

    package init(_ content: Content, line: Int = 0) { (self.content, self.line) = (content, line) }

    package init(_ text: some CustomStringConvertible) { self.init(.scalar(text.description), line: 0) }

    /// Leaves out the keys without a value, and empty collections.
    package init(entries: [(String, YAMLNode?)]) {
        self.init(
            .mapping(entries.compactMap { key, value in value.flatMap { $0.isEmpty ? nil : (key, 0, $0) } }))
    }

    package var text: String? { if case .scalar(let text) = content { text } else { nil } }

    private var isEmpty: Bool {
        switch content {
        case .scalar: false
        case .list(let items): items.isEmpty
        case .mapping(let entries): entries.isEmpty
        }
    }

    /// Only printable ASCII and line feeds, so that it is safe on a terminal.
    package var document: [UInt8] {
        var (document, emitter, output): (yaml_document_t, yaml_emitter_t, [UInt8]) = (.init(), .init(), [])
        yaml_document_initialize(&document, nil, nil, nil, 1, 1)
        _ = add(to: &document)
        yaml_emitter_initialize(&emitter)
        defer { yaml_emitter_delete(&emitter) }
        yaml_emitter_set_width(&emitter, -1)
        withUnsafeMutablePointer(to: &output) { target in
            yaml_emitter_set_output(
                &emitter,
                { target, bytes, count in
                    target?.assumingMemoryBound(to: [UInt8].self).pointee += UnsafeBufferPointer(
                        start: bytes, count: count)
                    return 1
                }, target)
            // It deletes the document.
            yaml_emitter_dump(&emitter, &document)
            yaml_emitter_flush(&emitter)
        }
        return output
    }

    private func add(to document: inout yaml_document_t) -> Int32 {
        switch content {
        case .scalar(let text):
            let style: yaml_scalar_style_t =
                Self.nullWords.contains(text)
                ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                : text.utf8.contains(0x0A) ? YAML_LITERAL_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE
            var bytes: [UInt8] = Array(text.utf8) + [0]
            return yaml_document_add_scalar(&document, nil, &bytes, Int32(text.utf8.count), style)
        case .list(let items):
            let isFlat: Bool = items.allSatisfy { $0.text != nil }
            let id: Int32 = yaml_document_add_sequence(
                &document, nil, isFlat ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE)
            for child in items.map({ $0.add(to: &document) }) {
                yaml_document_append_sequence_item(&document, id, child)
            }
            return id
        case .mapping(let entries):
            let id: Int32 = yaml_document_add_mapping(&document, nil, YAML_BLOCK_MAPPING_STYLE)
            for entry in entries {
                let (key, value): (Int32, Int32) = (
                    YAMLNode(entry.key).add(to: &document), entry.value.add(to: &document)
                )
                yaml_document_append_mapping_pair(&document, id, key, value)
            }
            return id
        }
    }
}
