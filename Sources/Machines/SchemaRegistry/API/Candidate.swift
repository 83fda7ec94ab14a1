import JSONValues
import SchemaModel
import Schemas
import Vocabulary

/// The schema in a request's body.
struct Candidate {
    /// The earlier versions, with their references, that a check and a lookup may parse.
    private static let comparedBytesMax: Int = 16 << 20
    private static let searchedBytesMax: Int = 1 << 20

    private(set) var contract: DataContract
    private let call: RegistryCall
    private let subject: Subject
    private let config: JSON
    private let format: SchemaFormat
    private let references: [StoredSchema.Reference]
    private let parsed: any ParsedSchema
    private let normalizes: Bool
    private let given: String
    private let text: String

    init(_ body: JSON, for subject: Subject, _ call: RegistryCall, isNew: Bool) throws(RegistryError) {
        guard let format = SchemaFormat(rawValue: body.given("schemaType").map { $0.string ?? "" } ?? "AVRO")
        else {
            throw .invalidSchema("schemaType must be AVRO, JSON or PROTOBUF")
        }
        guard let given = body["schema"]?.string, !given.isEmpty else {
            throw .invalidSchema("the member \"schema\" must be a non-empty string")
        }
        try Self.checkSize(given)
        let config = call.state.config(of: subject)
        let references = try Self.references(in: body, subject, call, isNew: isNew)
        parsed = try checkingSchema {
            try format.parse(
                given, imports: try call.state.imports(references, from: subject.context),
                isNew: isNew && config["validateNewSchemas"] != .bool(false))
        }
        normalizes = call.flag("normalize") || config["normalize"]?.isTrue == true
        (self.call, self.subject, self.config, self.format, self.given) = (
            call, subject, config, format, given
        )
        self.references = normalizes ? Self.sorted(references) : references
        (text, contract) = (parsed.storedText(normalized: normalizes), DataContract(body))
        try Self.checkSize(text)
        guard contract.isWellFormed else {
            throw RegistryError(42210, "The metadata or ruleSet is malformed.")
        }
    }

    /// - Parameter verbatim: keeps the text as it was sent, and so its GUID. Descriptors are always converted.
    func stored(verbatim: Bool = false) -> StoredSchema {
        let keeps = verbatim && !normalizes && (format != .protobuf || given.utf8.contains(UInt8(ascii: ";")))
        return StoredSchema(
            format, keeps ? given : text, in: subject.context, references: references, contract: contract)
    }

    mutating func inheritContract(from previous: SubjectVersion?) {
        contract = contract.completed(after: previous?.schema.contract, config: config)
    }

    mutating func number(_ version: Int32) { contract = contract.numbered("\(version)") }

    /// The latest of `versions` that is this schema.
    func match(among versions: [SubjectVersion]) -> SubjectVersion? {
        let similar = versions.filter { $0.schema.format == format && contract.matches($0.schema.contract) }
        func hasReferences(_ schema: StoredSchema) -> Bool {
            Self.sorted(schema.references) == Self.sorted(references)
        }
        if let same = similar.last(where: {
            [text.exact, given.exact].contains($0.schema.text.exact) && hasReferences($0.schema)
        }) {
            return same
        }
        // Another registry may have laid the text out differently, and Avro serializers send references inline.
        let sorted = format == .protobuf || similar.isEmpty ? nil : StoredSchema.json(given)?.withSortedKeys
        var bytes = 0
        return similar.last { entry in
            guard bytes <= Self.searchedBytesMax,
                hasReferences(entry.schema) || format == .avro && references.isEmpty
            else { return false }
            defer { bytes += call.cache.weight(of: entry.schema) }
            guard let other = try? call.parsed(entry.schema) else {
                return false
            }
            if hasReferences(entry.schema) {
                return other.storedText(normalized: normalizes).exact == text.exact
                    || sorted.map(entry.schema.isSorted(json:)) == true
            }
            return references.isEmpty
                && other.text(format: "resolved")?.exact == parsed.storedText(normalized: false).exact
        }
    }

    /// The reasons for the latest of `versions` that violates the subject's level.
    func incompatibilities(with versions: [SubjectVersion]) throws(RegistryError) -> [String] {
        let level = config["compatibilityLevel"]?.string ?? ""
        if level == "NONE" { return [] }
        var versions = versions
        if let group = config["compatibilityGroup"]?.string {
            versions.removeAll { $0.schema.contract.property(group) != contract.property(group) }
        }
        if !level.hasSuffix("TRANSITIVE") { versions = versions.suffix(1) }
        var bytes = 0
        var budget = WorkBudget(steps: SchemaLimits.compatibilitySteps)
        let lenient = config["compatibilityPolicy"]?.string == "LENIENT"
        func compare(_ reader: any ParsedSchema, _ writer: any ParsedSchema, _ roles: String)
            throws(RegistryError) -> [String]
        {
            try checkingSchema {
                try reader.incompatibilities(readingAny: writer, lenient: lenient, budget: &budget)
            }.map { "\($0) (\(level); \(roles))" }
        }
        for entry in versions.reversed() {
            guard bytes <= Self.comparedBytesMax else {
                throw .invalidSchema(
                    "the versions to compare exceed \(Self.comparedBytesMax) bytes; delete old ones, or use a level that is not transitive"
                )
            }
            defer { bytes += call.cache.weight(of: entry.schema) }
            let old: any ParsedSchema
            do { old = try call.cache.parsed(entry.schema, in: call.state) } catch {
                return ["version \(entry.version) cannot be parsed: \(error.reason)"]
            }
            var reasons: [String] = []
            if !level.hasPrefix("FORWARD") {
                reasons += try compare(parsed, old, "the new schema reads version \(entry.version)")
            }
            if !level.hasPrefix("BACKWARD") {
                reasons += try compare(old, parsed, "version \(entry.version) reads the new schema")
            }
            if !reasons.isEmpty { return reasons }
        }
        return []
    }

    private static func checkSize(_ text: String) throws(RegistryError) {
        if text.utf8.count > SchemaLimits.textBytes {
            throw RegistryError(
                42209, "The schema exceeds \(SchemaLimits.textBytes) bytes. Split it with references.")
        }
    }

    private static func sorted(_ references: [StoredSchema.Reference]) -> [StoredSchema.Reference] {
        references.sorted { ($0.subject, $0.version, $0.name) < ($1.subject, $1.version, $1.name) }
    }

    /// Version -1 is replaced by the latest, so that an id never changes its meaning.
    private static func references(in body: JSON, _ subject: Subject, _ call: RegistryCall, isNew: Bool)
        throws(RegistryError) -> [StoredSchema.Reference]
    {
        guard let listed = (body.given("references") ?? .array([])).array,
            listed.count <= SchemaLimits.references
        else {
            throw .invalidSchema("references must be an array of at most \(SchemaLimits.references) items")
        }
        return try listed.map { item throws(RegistryError) in
            guard var reference = StoredSchema.Reference(item) else {
                throw .invalidSchema("each reference needs a name, a subject and a version")
            }
            let key = reference.target(from: subject.context)
            try call.require(.describe, on: key.subject)
            guard let target = call.state[key], !(isNew && target.isDeleted) else {
                throw .invalidSchema(
                    "the referenced version \(key.version) of subject '\(key.subject)' does not exist")
            }
            reference.version = target.version
            return reference
        }
    }
}
