import AvroSchemas
import JSONSchemas
import ProtobufSchemas
package import SchemaModel

/// The raw values are the REST API's `schemaType`.
package enum SchemaFormat: String, CaseIterable, Sendable {
    case json = "JSON"
    case protobuf = "PROTOBUF"
    case avro = "AVRO"

    package func parse(_ text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema)
        -> any ParsedSchema
    {
        switch self {
        case .avro: try AvroSchema(text: text, imports: imports, isNew: isNew)
        case .json: try JSONSchema(text: text, imports: imports, isNew: isNew)
        case .protobuf: try ProtobufSchema(text: text, imports: imports, isNew: isNew)
        }
    }
}

extension ParsedSchema {
    package func incompatibilities(
        readingAny writer: any ParsedSchema, lenient: Bool, budget: inout WorkBudget
    ) throws(InvalidSchema) -> [String] {
        guard let writer = writer as? Self else {
            return ["SCHEMA_TYPE_CHANGED: the reader and the writer have different schema types"]
        }
        return try incompatibilities(reading: writer, lenient: lenient, budget: &budget)
    }
}
