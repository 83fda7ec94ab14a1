import CJansson
import ClientRuntime
import Glibc

/// Reads and writes JSON text with Jansson.
enum JSONCodec {
    private typealias Node = UnsafeMutablePointer<json_t>

    static let depthMax: Int = 32
    /// A value takes a hundred times the memory of its shortest text.
    static let valuesMax: Int = 200_000

    static func parse(_ text: [UInt8]) throws(APIError) -> JSON {
        // Windows tools write a byte order mark, which a parser may ignore (RFC 8259, section 8.1).
        let text = text.starts(with: [0xEF, 0xBB, 0xBF]) ? Array(text.dropFirst(3)) : text
        if text.isEmpty { throw APIError(400, "INVALID_JSON", "The request needs a JSON body.") }
        try checkLimits(text)
        var error = json_error_t()
        let flags = Int(JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_ANY)
        let root = text.withUnsafeBytes {
            json_loadb($0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count, flags, &error)
        }
        guard let root else {
            let reason = withUnsafeBytes(of: error.text) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            throw APIError(
                400, "INVALID_JSON",
                "The body is not JSON in UTF-8: \(reason), at line \(error.line), column \(error.column).")
        }
        defer { json_decref(root) }
        return value(of: root)
    }

    static func encode(_ value: JSON) -> [UInt8] {
        let root = node(of: value)
        defer { json_decref(root) }
        let twelveDigits = 12 << 11  // JSON_REAL_PRECISION, a macro that Swift cannot import.
        guard let text = json_dumps(root, Int(JSON_COMPACT | JSON_ENCODE_ANY) | twelveDigits) else {
            fatalError("Out of memory.")
        }
        defer { free(text) }
        return Array(UnsafeRawBufferPointer(start: text, count: strlen(text)))
    }

    /// Before the parser recurses or allocates.
    private static func checkLimits(_ text: [UInt8]) throws(APIError) {
        var (depth, values, isInString, isEscaped) = (0, 0, false, false)
        for byte in text {
            if isInString {
                (isInString, isEscaped) = (
                    isEscaped || byte != UInt8(ascii: "\""), !isEscaped && byte == UInt8(ascii: "\\")
                )
                continue
            }
            switch Unicode.Scalar(byte) {
            case "\"": isInString = true
            case "[", "{": (depth, values) = (depth + 1, values + 1)
            case "]", "}": depth -= 1
            case ",": values += 1
            default: break
            }
            if depth > depthMax {
                throw APIError(400, "BODY_TOO_DEEP", "The body is nested more than \(depthMax) levels deep.")
            }
            if values > valuesMax {
                throw APIError(
                    413, "BODY_TOO_LARGE", "The body has more than \(valuesMax) values. Send fewer at once.")
            }
        }
    }

    private static func value(of node: Node) -> JSON {
        switch node.pointee.type {
        case JSON_OBJECT:
            var (members, iterator) = ([(String, JSON)](), json_object_iter(node))
            while iterator != nil {
                members.append(
                    (
                        String(cString: json_object_iter_key(iterator)),
                        value(of: json_object_iter_value(iterator))
                    ))
                iterator = json_object_iter_next(node, iterator)
            }
            return .object(members)
        case JSON_ARRAY:
            return .array((0..<json_array_size(node)).map { value(of: json_array_get(node, $0)) })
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

    private static func node(of value: JSON) -> Node? {
        switch value {
        case .null: return json_null()
        case .bool(let flag): return flag ? json_true() : json_false()
        case .int(let number): return json_integer(json_int_t(number))
        case .number(let number): return number.isFinite ? json_real(number) : json_null()
        case .string(let text): return json_stringn_nocheck(text, text.utf8.count)
        case .array(let items):
            let array = json_array()
            for item in items { json_array_append_new(array, node(of: item)) }
            return array
        case .object(let members):
            let object = json_object()
            for (name, member) in members { json_object_set_new_nocheck(object, name, node(of: member)) }
            return object
        }
    }
}
