import CJansson
import Vocabulary

extension JSON {
    package struct SyntaxError: Error {
        package let reason: String
        package let line: Int
        package let column: Int
        /// The text may be valid, but exceeds this.
        package var limit: Limit?

        package enum Limit: Sendable { case depth, size, number }

        package var isOverLimit: Bool { limit != nil }
    }

    private typealias Node = UnsafeMutablePointer<json_t>

    package static let depthMax: Int = 32

    /// Duplicate keys are refused, because parsers disagree on them.
    package static func parse(_ text: [UInt8], depthMax: Int = depthMax) throws(SyntaxError) -> JSON {
        var rest: ArraySlice<UInt8> = text[...]
        return try take(from: &rest, flags: JSON_ALLOW_NUL | JSON_DECODE_ANY, depthMax: depthMax)
    }

    /// For tokens and files. Nil unless the text is one object or array without NUL. Integers may have any size.
    package init?(parsing text: [UInt8]) {
        var rest: ArraySlice<UInt8> = text[...]
        guard let value = try? Self.take(from: &rest, flags: JSON_DECODE_INT_AS_REAL) else { return nil }
        self = value.canonical
    }

    /// With sorted keys, and whole numbers as integers.
    package var canonical: JSON {
        switch self {
        case .number: integer.map { .int($0) } ?? self
        case .array(let items): .array(items.map(\.canonical))
        case .object(let members):
            .object(members.sorted { $0.0.exact < $1.0.exact }.map { ($0, $1.canonical) })
        default: self
        }
    }

    /// Several documents in a row, each as `init(parsing:)` reads one.
    package static func parseSequence(_ text: [UInt8]) throws(SyntaxError) -> [JSON] {
        var (documents, rest): ([JSON], ArraySlice<UInt8>) = ([], text[...])
        while let start = rest.firstIndex(where: { !" \t\r\n".utf8.contains($0) }) {
            rest = rest[start...]
            do {
                documents.append(
                    try take(from: &rest, flags: JSON_DECODE_INT_AS_REAL | JSON_DISABLE_EOF_CHECK).canonical)
            } catch {
                let before: Int = text[..<start].count { $0 == UInt8(ascii: "\n") }
                throw SyntaxError(reason: error.reason, line: before + error.line, column: error.column)
            }
        }
        return documents
    }

    private static func take(from text: inout ArraySlice<UInt8>, flags: Int32, depthMax: Int = depthMax)
        throws(SyntaxError) -> JSON
    {
        var error = json_error_t()
        let root = text.withUnsafeBytes {
            json_loadb(
                $0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count,
                Int(flags | JSON_REJECT_DUPLICATES), &error)
        }
        guard let root else {
            let reason = withUnsafeBytes(of: error.text) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            throw SyntaxError(reason: reason, line: Int(error.line), column: Int(error.column))
        }
        defer { json_decref(root) }
        text = text.dropFirst(Int(error.position))
        return try value(of: root, levels: depthMax)
    }

    private static func value(of node: Node, levels: Int) throws(SyntaxError) -> JSON {
        guard levels >= 0 else {
            throw SyntaxError(reason: "nested too deeply", line: 1, column: 1, limit: .depth)
        }
        switch node.pointee.type {
        case JSON_OBJECT:
            var (members, iterator) = ([(String, JSON)](), json_object_iter(node))
            while iterator != nil {
                members.append(
                    (
                        String(cString: json_object_iter_key(iterator)),
                        try value(of: json_object_iter_value(iterator), levels: levels - 1)
                    ))
                iterator = json_object_iter_next(node, iterator)
            }
            return .object(members)
        case JSON_ARRAY:
            return .array(
                try (0..<json_array_size(node)).map { index throws(SyntaxError) in
                    try value(of: json_array_get(node, index), levels: levels - 1)
                })
        case JSON_STRING:
            return .string(
                String(
                    decoding: UnsafeRawBufferPointer(
                        start: json_string_value(node), count: json_string_length(node)), as: UTF8.self))
        case JSON_INTEGER: return .int(Int64(json_integer_value(node)))
        case JSON_REAL: return .number(json_real_value(node))
        case JSON_NULL: return .null
        default: return .bool(node.pointee.type == JSON_TRUE)
        }
    }
}
