import JSONValues
package import SchemaModel
import Schemas

/// Encodes JSON as a key or value with one schema, after its id.
package struct FieldEncoder {
    private let prefix: [UInt8]
    private let parsed: any ParsedSchema
    private let message: String?

    /// - Parameter message: a Protobuf message type other than the first.
    package init(_ schema: RegisteredSchema, message: String?, _ registry: RegistryClient) throws {
        guard message == nil || schema.source.format == .protobuf else {
            throw RegistryFailure(
                status: 422, code: 422,
                description: "Subject '\(schema.subject)' is not Protobuf, so it has no message types.")
        }
        guard let id = schema.id else { throw RegistryFailure.invalid("it has no id") }
        let rules: [JSON] = ["domainRules", "encodingRules"].flatMap {
            schema.json["ruleSet"]?[$0]?.items ?? []
        }
        .filter { $0["disabled"]?.isTrue != true && $0["mode"]?.string != "READ" }
        if let rule = rules.first(where: { $0["kind"]?.string != "CONDITION" }) {
            throw RegistryFailure(
                status: 422, code: 422,
                description:
                    "Schema \(id) has the rule '\(rule["name"]?.string ?? "")', which encrypts or transforms records. Only a serializer can run it, so write with one."
            )
        }
        if !rules.isEmpty { registry.warn("The conditions in the rules of schema \(id) are not checked.") }
        prefix = [0] + withUnsafeBytes(of: id.bigEndian, Array.init)
        (parsed, self.message) = (try registry.parse(schema.source, of: schema.subject).schema, message)
    }

    package func encode(_ json: [UInt8]) throws(Violation) -> [UInt8] {
        prefix + (try parsed.encode(json: json, message: message))
    }
}
