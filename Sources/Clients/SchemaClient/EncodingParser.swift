package import Client
package import ClientRuntime
import SchemaModel
import Schemas
package import Vocabulary

/// Encodes the JSON keys and values of another parser's records.
package struct EncodingParser: RecordParser {
    private let parser: any RecordParser
    private let key: FieldEncoder?
    private let value: FieldEncoder?

    package init(_ parser: any RecordParser, key: FieldEncoder?, value: FieldEncoder?) {
        (self.parser, self.key, self.value) = (parser, key, value)
    }

    package var header: [UInt8]? { parser.header }

    package func continues(after line: ArraySlice<UInt8>) -> Bool { parser.continues(after: line) }

    package func record(from line: ArraySlice<UInt8>, at time: Timestamp) throws(LineProblem) -> RecordToSend?
    {
        guard var record = try parser.record(from: line, at: time) else { return nil }
        if line.isBlank, record.value != nil { return nil }
        record.key = try encode(record.key, isKey: true, headers: &record.headers)
        record.value = try encode(record.value, isKey: false, headers: &record.headers)
        return record
    }

    private func encode(_ json: [UInt8]?, isKey: Bool, headers: inout [RecordToSend.Header])
        throws(LineProblem) -> [UInt8]?
    {
        guard let json, let encoder = isKey ? key : value else { return json }
        // The header of a copied record would override the new prefix.
        headers.removeAll { $0.keyBytes.elementsEqual(SchemaTag.headerName(isKey: isKey).utf8) }
        do { return try encoder.encode(json) } catch {
            throw LineProblem(
                "the \(isKey ? "key" : "value") \(error.isOverLimit ? "cannot be encoded with" : "does not match") its schema at \(error)"
            )
        }
    }
}
