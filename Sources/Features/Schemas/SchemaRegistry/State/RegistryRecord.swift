import JSONValues
import Schemas
import Vocabulary

/// A record of `_schemas`, in Confluent's format.
package struct RegistryRecord: Sendable {
    enum Key: Hashable, Sendable {
        case schema(VersionKey)
        case config(Subject), mode(Subject), deleteSubject(Subject), clearSubject(Subject), context(Subject)
        /// Keeps a context's highest id after compaction has removed its schema. Other registries skip it.
        /// With an id in place of the subject's name, it keeps the GUID of that permanently deleted schema.
        /// Any other name is that of a promotion or restore; see `IDGap`.
        case highestID(Subject)

        /// Nil for a kind that this registry does not use.
        init?(_ json: JSON) throws(Problem) {
            let subject = Subject(json["subject"]?.string ?? "")
            switch json["keytype"]?.string {
            case "SCHEMA":
                guard let version = json["version"]?.int32 else { throw Problem("the key has no version") }
                self = .schema(VersionKey(subject: subject, version: version))
            case "CONFIG": self = .config(subject)
            case "MODE": self = .mode(subject)
            case "DELETE_SUBJECT": self = .deleteSubject(subject)
            case "CLEAR_SUBJECT": self = .clearSubject(subject)
            case "CONTEXT": self = .context(Subject(context: json["context"]?.string ?? ".", name: ""))
            case "NOOP" where json["subject"]?.string != nil: self = .highestID(subject)
            case nil: throw Problem("the key has no keytype")
            default: return nil
            }
        }

        /// Compaction compares these bytes, so the order of the members matters.
        var bytes: [UInt8] {
            func key(_ type: String, _ members: String, magic: Int = 0) -> [UInt8] {
                Array(#"{"keytype":"\#(type)",\#(members)"magic":\#(magic)}"#.utf8)
            }
            func member(_ subject: Subject) -> String {
                #""subject":\#(subject == .defaultContext ? "null" : Escape.json(subject.description)),"#
            }
            return switch self {
            case .schema(let place):
                key("SCHEMA", member(place.subject) + #""version":\#(place.version),"#, magic: 1)
            case .config(let subject): key("CONFIG", member(subject))
            case .mode(let subject): key("MODE", member(subject))
            case .deleteSubject(let subject): key("DELETE_SUBJECT", member(subject))
            case .clearSubject(let subject): key("CLEAR_SUBJECT", member(subject))
            case .context(let scope):
                key("CONTEXT", #""tenant":"default","context":\#(Escape.json(scope.context.text)),"#)
            case .highestID(let scope):
                key("NOOP", #""subject":\#(Escape.json(":\(scope.context):\(scope.name)")),"#)
            }
        }
    }

    /// Why a record has no effect.
    package struct Problem: Error {
        package let reason: String

        init(_ reason: String) { self.reason = reason }
    }

    package let key: [UInt8]
    package let value: [UInt8]?

    package init(key: [UInt8], value: [UInt8]?) { (self.key, self.value) = (key, value) }

    init(_ key: Key, _ value: JSON) { self.init(key: key.bytes, value: Array(value.description.utf8)) }

    init(_ entry: SubjectVersion, of subject: Subject) {
        self.init(
            .schema(VersionKey(subject: subject, version: entry.version)), Self.value(entry, of: subject))
    }

    static func value(_ entry: SubjectVersion, of subject: Subject) -> JSON {
        var members: [(String, JSON)] = [
            ("subject", .string(subject.description)), ("version", .of(entry.version)), ("id", .of(entry.id)),
        ]
        if entry.schema.format != .avro {
            members.append(("schemaType", .string(entry.schema.format.rawValue)))
        }
        members +=
            entry.schema.attachments + [
                ("schema", .string(entry.schema.text)), ("deleted", .bool(entry.isDeleted)),
            ]
        // Another registry may have stored a GUID that does not follow from the record.
        if !entry.schema.hasComputedGUID {
            members.append(("md5", .string(Base64.encode(entry.schema.guid.bytes))))
        }
        return .object(members)
    }
}

extension SubjectVersion {
    init(_ value: JSON, at key: VersionKey, timestamp: Int64) throws(RegistryRecord.Problem) {
        let listed = value["references"]?.items ?? []
        let references = listed.compactMap(StoredSchema.Reference.init)
        guard let id = value["id"]?.int32, let text = value["schema"]?.string,
            references.count == listed.count,
            let format = SchemaFormat(rawValue: value["schemaType"]?.string ?? "AVRO")
        else { throw .init("the value has no valid id, schema, schemaType or references") }
        let guid = value["md5"]?.string.flatMap { Base64.decode($0) }.map(SchemaGUID.init(bytes:))
        self.init(
            schema: StoredSchema(
                format, text, in: key.subject.context, references: references, contract: DataContract(value),
                guid: guid),
            timestamp: timestamp, version: key.version, id: id, isDeleted: value["deleted"]?.isTrue == true)
    }
}
