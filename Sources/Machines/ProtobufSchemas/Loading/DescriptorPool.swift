import CProtobuf
import SchemaModel

/// libprotobuf's view of a schema and its imports. Files are added only before threads share it.
final class DescriptorPool: @unchecked Sendable {
    private let pool: OpaquePointer = nt_proto_pool_new()

    deinit { nt_proto_pool_free(pool) }

    /// Links a parsed file under the given name and with the given imports, and returns its resolved descriptor.
    func add(_ descriptor: RawMessage, name: String, imports: [ProtoFile.Import])
        throws(InvalidSchema) -> [UInt8]
    {
        let replaced = [
            Tag.name, Tag.File.imports, Tag.File.publicImports, Tag.File.weakImports, Tag.File.sourceInfo,
        ]
        var file: [UInt8] = []
        for entry in descriptor.entries where !replaced.contains(entry.number) {
            file.appendField(entry.number, entry.type, entry.bytes)
        }
        file.appendField(Tag.name, .delimited, ArraySlice(name.utf8))
        for (index, imported) in imports.enumerated() {
            file.appendField(Tag.File.imports, .delimited, ArraySlice(imported.name.utf8))
            if imported.kind == .reexported {
                file.appendTag(Tag.File.publicImports, .varint)
                file.appendVarint(index)
            }
        }
        return try nt_proto_pool_add(pool, file, file.count).take()
    }

    func json(from message: [UInt8], type: String) throws(InvalidSchema) -> [UInt8] {
        try nt_proto_to_json(pool, type, message, message.count).take()
    }

    func message(from json: [UInt8], type: String) throws(InvalidSchema) -> [UInt8] {
        try nt_proto_from_json(pool, type, json, json.count).take()
    }
}

extension nt_proto_result {
    /// Copies the output or throws the error, and frees the result.
    func take() throws(InvalidSchema) -> [UInt8] {
        defer { nt_proto_result_free(self) }
        let output = UnsafeBufferPointer(start: bytes, count: size)
        guard ok else { throw InvalidSchema(String(decoding: output.prefix(1000), as: UTF8.self)) }
        return Array(output)
    }
}
