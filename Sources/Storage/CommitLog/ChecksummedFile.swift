import Records
package import Vocabulary

/// The framing of small binary files: a version, the fields, and the CRC-32C of both.
package enum ChecksummedFile {
    package static func encode(_ fields: (inout FieldWriter) -> Void) -> [UInt8] {
        var output = FieldWriter()
        output.putVersion()
        fields(&output)
        output.put(output.bytes.withUnsafeBytes { crc32c($0) })
        return output.bytes
    }

    /// Decodes concatenated results of `encode`, up to the first one that is torn or corrupt.
    static func decodeSequence<Value>(_ bytes: [UInt8], _ fields: (inout FieldReader) throws -> Value)
        -> [Value]
    {
        var input = FieldReader(bytes)
        var values: [Value] = []
        while !input.isAtEnd {
            let start = input.at
            guard (try? input.version()) != nil, let value = try? fields(&input) else { break }
            let checksum = bytes[start..<input.at].withUnsafeBytes { crc32c($0) }
            guard (try? input.integer(UInt32.self)) == checksum else { break }
            values.append(value)
        }
        return values
    }

    /// - Returns: nil if the bytes are corrupt, shortened or of an unknown version.
    package static func decode<Value>(_ bytes: [UInt8], _ fields: (inout FieldReader) throws -> Value)
        -> Value?
    {
        let body = bytes.dropLast(4)
        var trailer = FieldReader(bytes.suffix(4))
        guard (try? trailer.integer(UInt32.self)) == body.withUnsafeBytes({ crc32c($0) }) else { return nil }
        var input = FieldReader(body)
        do {
            try input.version()
            return try fields(&input)
        } catch {
            return nil
        }
    }
}
