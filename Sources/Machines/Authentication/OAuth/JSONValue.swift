import CJansson
package import Vocabulary

/// A JSON document, parsed and written by Jansson.
package enum JSONValue: Equatable, Sendable {
    case null
    case boolean(Bool)
    case number(Double)
    case string(String)
    case array([JSONValue])
    case object([ExactText: JSONValue])

    private static let maximumDepth: Int = 32

    /// Nil unless `bytes` is one object or array. Duplicate keys are refused, because parsers disagree on them.
    package init?(parsing bytes: [UInt8]) {
        let flags = Int(JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL)
        let parsed = bytes.withUnsafeBytes { buffer in
            json_loadb(buffer.baseAddress?.assumingMemoryBound(to: CChar.self), buffer.count, flags, nil)
        }
        guard let parsed else { return nil }
        defer { json_decref(parsed) }
        guard let value = Self.convert(parsed, depth: 0) else { return nil }
        self = value
    }

    package subscript(key: String) -> JSONValue? {
        if case .object(let members) = self { members[key] } else { nil }
    }
    package var string: String? { if case .string(let text) = self { text } else { nil } }
    package var number: Double? { if case .number(let value) = self { value } else { nil } }
    package var array: [JSONValue]? { if case .array(let elements) = self { elements } else { nil } }

    /// Compact, with sorted keys.
    package var text: String {
        let node = makeNode()
        defer { json_decref(node) }
        let flags = Int(JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY)
        var buffer = [CChar](repeating: 0, count: json_dumpb(node, nil, 0, flags))
        let capacity = buffer.count
        let count = json_dumpb(node, &buffer, capacity, flags)
        return String(decoding: buffer.prefix(count).map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }

    private static func convert(_ node: UnsafeMutablePointer<json_t>, depth: Int) -> JSONValue? {
        guard depth <= maximumDepth else { return nil }
        switch node.pointee.type {
        case JSON_OBJECT:
            var members: [ExactText: JSONValue] = [:]
            var iterator = json_object_iter(node)
            while iterator != nil {
                guard let value = convert(json_object_iter_value(iterator), depth: depth + 1) else {
                    return nil
                }
                members[String(cString: json_object_iter_key(iterator))] = value
                iterator = json_object_iter_next(node, iterator)
            }
            return .object(members)
        case JSON_ARRAY:
            let count = json_array_size(node)
            let elements = (0..<count).compactMap { convert(json_array_get(node, $0), depth: depth + 1) }
            return elements.count == count ? .array(elements) : nil
        // Jansson refuses strings that contain NUL, so this is the whole string.
        case JSON_STRING: return .string(String(cString: json_string_value(node)))
        case JSON_INTEGER, JSON_REAL: return .number(json_number_value(node))
        case JSON_TRUE: return .boolean(true)
        case JSON_FALSE: return .boolean(false)
        default: return .null
        }
    }

    private func makeNode() -> UnsafeMutablePointer<json_t>? {
        switch self {
        case .null: return json_null()
        case .boolean(let value): return value ? json_true() : json_false()
        case .number(let value):
            return json_int_t(exactly: value).map { json_integer($0) } ?? json_real(value)
        case .string(let text): return json_stringn(text, text.utf8.count)
        case .array(let elements):
            let node = json_array()
            for element in elements { json_array_append_new(node, element.makeNode()) }
            return node
        case .object(let members):
            let node = json_object()
            for (key, value) in members { json_object_set_new(node, key.text, value.makeNode()) }
            return node
        }
    }
}
