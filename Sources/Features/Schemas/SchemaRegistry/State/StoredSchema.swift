import Cryptography
import JSONValues
import SchemaModel
package import Schemas
import Synchronization
import Vocabulary

/// What a schema id stands for. It is not parsed until something needs that.
package final class StoredSchema: Sendable {
    struct Reference: Equatable, Sendable {
        let name: ExactText
        let subject: ExactText
        var version: Int32

        init?(_ json: JSON) {
            guard let name = json["name"]?.string, let subject = json["subject"]?.string,
                let version = json["version"]?.int32
            else { return nil }
            (self.name, self.subject, self.version) = (name.exact, subject.exact, version)
        }

        var json: JSON {
            ["name": .string(name.text), "subject": .string(subject.text), "version": .of(version)]
        }

        func target(from context: ExactText) -> VersionKey {
            VersionKey(subject: Subject(subject.text, in: context.text), version: version)
        }
    }

    private final class Layouts: Sendable {
        let hashes: [Int]

        init(_ texts: [String]) { hashes = texts.map(\.exact.hashValue) }
    }

    package let format: SchemaFormat
    let hasComputedGUID: Bool
    let text: String
    /// Where its references are resolved.
    let context: ExactText
    let references: [Reference]
    let contract: DataContract
    let guid: SchemaGUID
    private let layouts: AtomicLazyReference<Layouts> = AtomicLazyReference()

    init(
        _ format: SchemaFormat, _ text: String, in context: ExactText, references: [Reference],
        contract: DataContract, guid: SchemaGUID? = nil
    ) {
        (self.format, self.text, self.context, self.references, self.contract) = (
            format, text, context, references, contract
        )
        hasComputedGUID = guid == nil
        var hashed = Array(text.utf8)
        for reference in references {
            hashed += (reference.name.text + reference.subject.text).utf8
            withUnsafeBytes(of: reference.version.bigEndian) { hashed += $0 }
        }
        hashed += contract.hashedText.utf8
        self.guid = guid ?? SchemaGUID(bytes: HashFunction.md5.hash(hashed))
    }

    package var encodesPayload: Bool { contract.encodesPayload }

    /// MD5 has collisions, so the GUID alone does not decide.
    func isSame(as other: StoredSchema) -> Bool {
        guid == other.guid && format == other.format && text.exact == other.text.exact
            && references == other.references
    }

    /// Lets a search pass a schema without parsing it again.
    /// - Parameter texts: all the layouts by which it can be found, or nil if they are unknown for now.
    func mayHaveLayout(hashedAs wanted: [Int], texts: () -> [String]?) -> Bool {
        let known = layouts.load() ?? texts().map { layouts.storeIfNil(Layouts($0)) }
        return known?.hashes.contains(where: wanted.contains) ?? true
    }

    /// Whether its text is `other` with sorted keys, as Karapace stores it.
    func isSorted(_ other: String) -> Bool {
        format != .protobuf && Self.json(other).map { isSorted(json: $0.withSortedKeys) } == true
    }

    func isSorted(json sorted: JSON) -> Bool { Self.json(text) == sorted }

    static func json(_ text: String) -> JSON? {
        try? JSON.parseLeniently(Array(text.utf8), depthMax: SchemaLimits.depth)
    }

    /// The members between `schemaType` and `schema`, in records and responses.
    var attachments: [(String, JSON)] {
        (references.isEmpty ? [] : [("references", .array(references.map(\.json)))]) + contract.members
    }
}

/// One version of a subject.
struct SubjectVersion: Sendable {
    var schema: StoredSchema
    let timestamp: Int64
    let version: Int32
    let id: Int32
    var isDeleted: Bool = false
}

extension JSON {
    var int32: Int32? { integer.flatMap { Int32(exactly: $0) } }

    /// Clients send null for a member that they do not set.
    func given(_ name: String) -> JSON? {
        let value = self[name]
        if case .null? = value { return nil }
        return value
    }

    var withSortedKeys: JSON {
        if let array { return .array(array.map(\.withSortedKeys)) }
        return isObject
            ? .object(members.sorted { $0.0.exact < $1.0.exact }.map { ($0, $1.withSortedKeys) }) : self
    }

    var isObject: Bool { if case .object = self { true } else { false } }

    /// With the members of `other` in place of its own.
    func overridden(by other: JSON?) -> JSON {
        let names = Set(other?.members.map(\.0.exact) ?? [])
        return .object(members.filter { !names.contains($0.0.exact) } + (other?.members ?? []))
    }
}
