import JSONValues
import SchemaClient
import Schemas

/// Encodes the keys or the values of a produce request with its `keySchema` or `valueSchema`, if it has one.
struct RecordEncoding {
    /// Avro defaults can make a record far larger than its JSON.
    private static let bytesMax: Int = 16 << 20

    private let name: String
    private let isKey: Bool
    private var encoder: FieldEncoder?
    private var bytes: Int = 0

    init(_ call: APICall, isKey: Bool) throws {
        (name, self.isKey) = (isKey ? "key" : "value", isKey)
        guard let choice = call.body[name + "Schema"] else { return }
        let (registry, topic) = (RegistryClient(call.admin), call.text("topic") ?? "")
        let subject =
            choice["subject"]?.string
            ?? FieldDecoder.subject(of: topic, isKey: isKey, context: call.schemaContext(of: topic))
        let (id, version) = (
            choice["id"]?.integer.map { Int32(clamping: $0) },
            choice["version"]?.integer.map { Int32(clamping: $0) }
        )
        guard id == nil || version == nil else {
            throw APIError.invalid("body.\(name)Schema has both id and version. Remove one.")
        }
        let schema =
            try id.map { try registry.schema(.id($0), near: subject) }
            ?? registry.schema(of: subject, version: version)
        encoder = try FieldEncoder(schema, message: choice["message"]?.string, registry)
    }

    /// The schema id header of a copied record would override the new prefix.
    func replaces(header: [UInt8]) -> Bool {
        encoder != nil && header.elementsEqual(SchemaTag.headerName(isKey: isKey).utf8)
    }

    mutating func encode(_ json: [UInt8]?, at place: @autoclosure () -> String) throws(APIError) -> [UInt8]? {
        guard let json, let encoder else { return json }
        let encoded: [UInt8]
        do { encoded = try encoder.encode(json) } catch {
            throw APIError(400, "INVALID_RECORD", "\(place()).\(name) does not match its schema at \(error)")
        }
        bytes += encoded.count
        guard bytes <= Self.bytesMax else {
            throw APIError(
                413, "BODY_TOO_LARGE",
                "The encoded records exceed \(Self.bytesMax) bytes. Send fewer at once.")
        }
        return encoded
    }
}
