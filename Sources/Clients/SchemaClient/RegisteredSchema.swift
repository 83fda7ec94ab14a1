import Client
package import JSONValues
package import Schemas
import Vocabulary

/// One version of a subject.
package struct RegisteredSchema {
    package let subject: String
    package let version: Int32
    /// Nil after a lookup by GUID.
    package let id: Int32?
    package let source: SchemaSource
    /// The registry's response.
    package let json: JSON

    init(_ json: JSON) throws(ClientError) {
        guard let subject = json["subject"]?.string, let version = json["version"]?.int32,
            let text = json["schema"]?.string,
            let format = json["schemaType"]?.string.flatMap(SchemaFormat.init)
        else { throw .malformed("the schema is incomplete, or of an unknown type") }
        let references = (json["references"]?.items ?? []).map {
            SchemaReference(
                name: $0["name"]?.string ?? "", subject: $0["subject"]?.string ?? "",
                version: $0["version"]?.int32 ?? -1)
        }
        (self.subject, self.version, id, self.json) = (subject, version, json["id"]?.int32, json)
        source = SchemaSource(format, text, references: references)
    }

    package var summary: JSON {
        [
            "subject": .string(subject), "version": .of(version), "id": .of(id),
            "schemaType": .string(source.format.rawValue),
        ]
    }
}

package struct SchemaSource {
    package let format: SchemaFormat
    package let text: String
    package let references: [SchemaReference]

    package init(_ format: SchemaFormat, _ text: String, references: [SchemaReference]) {
        (self.format, self.text, self.references) = (format, text, references)
    }

    /// The body of a registration or a check.
    package var json: JSON {
        [
            "schemaType": .string(format.rawValue), "schema": .string(text),
            "references": .array(references.map(\.json)),
        ]
    }
}

package struct SchemaReference: Sendable {
    package let name: String
    package let subject: String
    package let version: Int32

    package init(name: String, subject: String, version: Int32) {
        (self.name, self.subject, self.version) = (name, subject, version)
    }

    package var json: JSON { ["name": .string(name), "subject": .string(subject), "version": .of(version)] }

    /// A subject without a context is in that of the referring subject.
    package func qualifiedSubject(from referrer: String) -> String {
        guard referrer.exact.hasPrefix(":."), !subject.exact.hasPrefix(":.") else { return subject }
        return ":\(referrer.exact.split(separator: ":")[0]):\(subject)"
    }
}

extension JSON {
    var int32: Int32? { integer.flatMap { Int32(exactly: $0) } }
}
