import CJansson
package import Client
package import Vocabulary

/// Reads what `consume --format json`, `kcat -J` and `rpk topic consume` print. It uses Jansson's nodes, because `JSON` would
/// copy every value.
package final class JSONRecordParser: RecordParser {
    private typealias Node = UnsafeMutablePointer<json_t>

    private let keepsPartitions: Bool
    private let keepsTimestamps: Bool
    /// Within an indented object, as rpk and jq print it.
    private var isOpen: Bool = false

    package init(keepsPartitions: Bool, keepsTimestamps: Bool) {
        (self.keepsPartitions, self.keepsTimestamps) = (keepsPartitions, keepsTimestamps)
    }

    private static let recordFields: [String] = [
        "key", "keyBase64", "value", "valueBase64", "headers", "timestamp", "partition",
    ]
    /// The command line and the broker decide these.
    private static let ignoredFields: [String] = [
        "topic", "offset", "timestampType", "tstype", "broker",
    ]
    /// kcat's names for a record's fields, and rpk's for a header's.
    private static let recordAliases: [(String, String)] = [("payload", "value"), ("ts", "timestamp")]
    private static let headerAliases: [(String, String)] = [("key", "name")]
    private static let headerFields: [String] = ["name", "nameBase64", "value", "valueBase64"]

    package func continues(after line: ArraySlice<UInt8>) -> Bool {
        if line.first == UInt8(ascii: "{") { isOpen = line.dropFirst().dropLast().isBlank }
        if line.first == UInt8(ascii: "}") { isOpen = false }
        return isOpen
    }

    package func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?
    {
        // Concatenated files have byte order marks after the first line.
        let text = line.withoutByteOrderMark
        if text.isBlank { return nil }
        let root = try Self.parse(text)
        defer { json_decref(root) }
        Self.rename(Self.recordAliases, in: root)
        try Self.checkFields(of: root, "a record", Self.recordFields, ignoring: Self.ignoredFields)
        // On a compacted topic, a forgotten value would delete the key. But rpk leaves out that of a tombstone.
        func has(_ name: String) -> Bool { json_object_get(root, name) != nil }
        guard
            has("value") || has("valueBase64")
                || has("offset") && has("key") && !has("timestampType") && !has("tstype")
        else {
            throw LineProblem("the record has no value; write \"value\":null for a tombstone")
        }
        var record = RecordToSend(
            key: try Self.bytes("key", of: root), value: try Self.bytes("value", of: root), timestamp: time)
        if let node = Self.member("headers", of: root) { record.headers = try Self.headers(node) }
        if keepsTimestamps, let node = Self.member("timestamp", of: root) {
            record.timestamp = try Self.timestamp(node)
        }
        if keepsPartitions, let node = Self.member("partition", of: root) {
            guard let number = Self.integer(node).flatMap({ Int32(exactly: $0) }), number >= 0 else {
                throw LineProblem("partition must be an integer of at least 0, or null")
            }
            record.partition = number
        }
        return record
    }

    private static func parse(_ text: ArraySlice<UInt8>) throws(LineProblem) -> Node {
        var error = json_error_t()
        let flags = Int(JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_ANY)
        let root = text.withUnsafeBytes {
            json_loadb($0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count, flags, &error)
        }
        if let root { return root }
        let reason = withUnsafeBytes(of: error.text) {
            String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
        }
        throw LineProblem(
            "invalid JSON at column \(error.column): \(reason); write one object per line, in UTF-8")
    }

    /// With both names, the alias stays as an unknown field.
    private static func rename(_ aliases: [(String, String)], in object: Node) {
        for (alias, name) in aliases {
            guard let value = json_object_get(object, alias), json_object_get(object, name) == nil else {
                continue
            }
            json_object_set(object, name, value)
            json_object_del(object, alias)
        }
    }

    /// An unknown field is an error, because ignoring a misspelled one would lose its data.
    private static func checkFields(
        of node: Node, _ what: String, _ known: [String], ignoring ignored: [String] = []
    ) throws(LineProblem) {
        guard node.pointee.type == JSON_OBJECT else { throw LineProblem("\(what) must be a JSON object") }
        var iterator = json_object_iter(node)
        while iterator != nil {
            let name = String(cString: json_object_iter_key(iterator))
            guard known.contains(name) || ignored.contains(name) else {
                throw LineProblem(
                    "unknown field '\(name.prefix(100))'; \(what) has \(known.joined(separator: ", "))")
            }
            iterator = json_object_iter_next(node, iterator)
        }
    }

    /// Nil if the member is missing or null.
    private static func member(_ name: String, of object: Node) -> Node? {
        json_object_get(object, name).flatMap { $0.pointee.type == JSON_NULL ? nil : $0 }
    }

    /// Many exporters write 64-bit integers as strings.
    private static func integer(_ node: Node) -> Int64? {
        if let text = string(node) { return Int64(String(decoding: text, as: UTF8.self)) }
        if node.pointee.type == JSON_REAL { return Int64(exactly: json_real_value(node)) }
        return node.pointee.type == JSON_INTEGER ? Int64(json_integer_value(node)) : nil
    }

    private static func string(_ node: Node) -> [UInt8]? {
        guard node.pointee.type == JSON_STRING else { return nil }
        return Array(UnsafeRawBufferPointer(start: json_string_value(node), count: json_string_length(node)))
    }

    /// The member of that name, or the decoded one with the suffix `Base64`.
    private static func bytes(_ name: String, of object: Node) throws(LineProblem) -> [UInt8]? {
        switch (member(name, of: object), member(name + "Base64", of: object)) {
        case (nil, nil): return nil
        case (_?, _?): throw LineProblem("both \(name) and \(name)Base64 are set; remove one")
        case (let text?, nil):
            guard let bytes = string(text) else {
                throw LineProblem("\(name) must be a string or null; encode other JSON as a string")
            }
            return bytes
        case (nil, let encoded?):
            guard let bytes = string(encoded).flatMap({ Base64.decode(String(decoding: $0, as: UTF8.self)) })
            else {
                throw LineProblem("\(name)Base64 must be a string in standard Base64, with padding")
            }
            return bytes
        }
    }

    private static func headers(_ node: Node) throws(LineProblem) -> [RecordToSend.Header] {
        guard node.pointee.type == JSON_ARRAY else {
            throw LineProblem("headers must be an array such as [{\"name\":\"source\",\"value\":\"cli\"}]")
        }
        if json_array_get(node, 0)?.pointee.type == JSON_STRING { return try alternatingHeaders(node) }
        var headers: [RecordToSend.Header] = []
        for index in 0..<json_array_size(node) {
            let header: Node = json_array_get(node, index)
            do throws(LineProblem) {
                rename(headerAliases, in: header)
                try checkFields(of: header, "a header", headerFields)
                // `consume` prints an approximate name beside the exact one.
                if member("nameBase64", of: header) != nil { json_object_del(header, "name") }
                guard let name = try bytes("name", of: header) else {
                    throw LineProblem("a header needs a name")
                }
                headers.append(RecordToSend.Header(keyBytes: name, value: try bytes("value", of: header)))
            } catch {
                throw LineProblem("header \(index + 1): \(error.message)")
            }
        }
        return headers
    }

    /// kcat's form.
    private static func alternatingHeaders(_ list: Node) throws(LineProblem) -> [RecordToSend.Header] {
        try stride(from: 0, to: json_array_size(list), by: 2).map { index throws(LineProblem) in
            guard let name = string(json_array_get(list, index)), let value = json_array_get(list, index + 1),
                [JSON_STRING, JSON_NULL].contains(value.pointee.type)
            else {
                throw LineProblem(
                    "header \(index / 2 + 1): expected a name and then its value, as kcat prints them")
            }
            return RecordToSend.Header(keyBytes: name, value: string(value))
        }
    }

    /// -1 is Kafka's value for a record without a timestamp.
    private static func timestamp(_ node: Node) throws(LineProblem) -> Timestamp {
        let isBasicDate = string(node)?.count == "20260101".count
        if !isBasicDate, let milliseconds = integer(node), milliseconds >= -1 {
            return Timestamp(milliseconds: milliseconds)
        }
        guard let text = string(node) else {
            throw LineProblem("timestamp must be a Unix time in milliseconds, an ISO 8601 string or null")
        }
        do {
            return Timestamp(milliseconds: try ISOTime.milliseconds(String(decoding: text, as: UTF8.self)))
        } catch {
            throw LineProblem("timestamp: \(error)")
        }
    }
}
