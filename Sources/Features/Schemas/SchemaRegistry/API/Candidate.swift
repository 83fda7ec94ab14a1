import JSONValues
import SchemaModel
import Schemas
import Vocabulary

/// The schema in a request's body. Another registry may have accepted it, so it need not be one that we can parse.
struct Candidate {
    /// For all the comparisons of one check, including references.
    private static let comparedBytesMax: Int = 128 << 20
    private static let comparedStepsMax: Int = 10 * SchemaLimits.compatibilitySteps

    private(set) var contract: DataContract
    private let call: RegistryCall
    private let subject: Subject
    private let config: JSON
    private let format: SchemaFormat
    private let references: [StoredSchema.Reference]
    private let parsed: ParseCache.Outcome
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
        parsed = Result { () throws(InvalidSchema) in
            try format.parse(
                given, imports: try call.state.imports(references, from: subject.context),
                isNew: isNew && config["validateNewSchemas"] != .bool(false))
        }
        normalizes = call.flag("normalize") || config["normalize"]?.isTrue == true
        (self.call, self.subject, self.config, self.format, self.given) = (
            call, subject, config, format, given
        )
        self.references = references
        (text, contract) = (
            (try? parsed.get())?.storedText(normalized: normalizes) ?? given, DataContract(body)
        )
        try Self.checkSize(text)
        guard contract.isWellFormed else {
            throw RegistryError(42210, "The metadata or ruleSet is malformed.")
        }
    }

    var warnings: [String] { unenforced.map { "Validation cannot check \($0)" } }

    private var unenforced: [String] {
        if contract.encodesPayload { return contract.unenforced }
        do { return try parsed.get().unenforced } catch { return [error.asUnenforced] }
    }

    /// A schema that the registry already has under another subject is always valid.
    func requireValid() throws(RegistryError) {
        guard case .failure(let error) = parsed, case let own = stored(),
            !call.state.ids(of: own.guid).contains(where: { call.state.schema($0)?.isSame(as: own) == true })
        else { return }
        throw .invalidSchema(error.reason)
    }

    func requireReferences() throws(RegistryError) {
        _ = try checkingSchema { try call.state.imports(references, from: subject.context) }
    }

    /// - Parameter verbatim: keeps the text as it was sent, and so its GUID. Descriptors are always converted.
    func stored(verbatim: Bool = false) -> StoredSchema {
        let keeps = verbatim && (format != .protobuf || given.utf8.contains(UInt8(ascii: ";")))
        return StoredSchema(
            format, keeps ? given : text, in: subject.context,
            references: normalizes && !keeps ? Self.sorted(references) : references, contract: contract)
    }

    mutating func inheritContract(from previous: SubjectVersion?) {
        contract = contract.completed(after: previous?.schema.contract, config: config)
    }

    mutating func number(_ version: Int32) { contract = contract.numbered("\(version)") }

    /// The latest of `versions` that is this schema.
    func match(among versions: [SubjectVersion]) -> SubjectVersion? {
        let similar = versions.filter { $0.schema.format == format && contract.matches($0) }
        func hasReferences(_ schema: StoredSchema) -> Bool {
            Self.sorted(schema.references) == Self.sorted(references)
        }
        // Confluent stores a descriptor without our comment that names its edition.
        let bare =
            format == .protobuf && text.hasPrefix("//") ? String(text.drop { $0 != "\n" }.dropFirst()) : text
        if let same = similar.last(where: {
            [text.exact, given.exact, bare.exact].contains($0.schema.text.exact) && hasReferences($0.schema)
        }) {
            return same
        }
        if similar.isEmpty { return nil }
        // Another registry may have laid the text out differently, and Avro serializers send references inline.
        let sorted = format == .protobuf ? nil : StoredSchema.json(given)?.withSortedKeys
        let compact = (try? parsed.get()) == nil ? compacted(given) : nil
        let resolved = resolvedAvro(try? parsed.get())
        let hashes = [text, bare, resolved, sorted?.description].compactMap { $0?.exact.hashValue }
        return similar.last { entry in
            let (schema, isSimilar) = (entry.schema, hasReferences(entry.schema))
            if let compact { return isSimilar && compacted(schema.text) == compact }
            guard isSimilar || format == .avro && references.isEmpty,
                schema.mayHaveLayout(hashedAs: hashes, texts: { layouts(of: schema) })
            else { return false }
            let other = try? call.parsed(schema)
            if let resolved, resolvedAvro(other)?.exact == resolved.exact { return true }
            guard isSimilar else { return false }
            return [text.exact, bare.exact].contains(other?.storedText(normalized: normalizes).exact)
                || sorted.map(schema.isSorted(json:)) == true
        }
    }

    private func layouts(of schema: StoredSchema) -> [String]? {
        guard let parsed = try? call.parsed(schema) else { return nil }
        return [
            parsed.storedText(normalized: false), parsed.storedText(normalized: true),
            resolvedAvro(parsed),
            format == .protobuf ? nil : StoredSchema.json(schema.text)?.description,
        ].compactMap { $0 }
    }

    /// In normal form, because Confluent compares Avro schemas regardless of the order of properties and aliases.
    private func resolvedAvro(_ schema: (any ParsedSchema)?) -> String? {
        guard format == .avro, let text = schema?.text(format: "resolved") else { return nil }
        return (try? format.parse(text, imports: [], isNew: false))?.storedText(normalized: true) ?? text
    }

    /// Without the white space that cannot matter.
    private func compacted(_ text: String) -> ExactText {
        if format != .protobuf, let json = StoredSchema.json(text) {
            return json.withSortedKeys.description.exact
        }
        let lines = text.split(whereSeparator: \.isNewline).map { $0.drop(while: \.isWhitespace) }
        return lines.filter { !$0.isEmpty }.joined(separator: "\n").exact
    }

    /// - Returns: the reasons for the latest of `versions` that violates the subject's level, and a warning for each
    ///   that cannot be compared.
    /// - Throws: if a limit is reached, which is no verdict.
    func incompatibilities(with versions: [SubjectVersion]) throws(RegistryError) -> (
        reasons: [String], warnings: [String]
    ) {
        let level = config["compatibilityLevel"]?.string ?? ""
        if level == "NONE" { return ([], []) }
        var versions = versions
        if let group = config["compatibilityGroup"]?.string {
            versions.removeAll { $0.schema.contract.property(group) != contract.property(group) }
        }
        if !level.hasSuffix("TRANSITIVE") { versions = versions.suffix(1) }
        var (bytes, steps, warnings) = (0, 0, [String]())
        let lenient = config["compatibilityPolicy"]?.string == "LENIENT"
        func compare(_ reader: any ParsedSchema, _ writer: any ParsedSchema, _ roles: String)
            throws(RegistryError) -> [String]
        {
            var budget = WorkBudget(steps: SchemaLimits.compatibilitySteps)
            defer { steps += SchemaLimits.compatibilitySteps - budget.remaining }
            return try checkingSchema {
                try reader.incompatibilities(readingAny: writer, lenient: lenient, budget: &budget)
            }.map { "\($0) (\(level); \(roles))" }
        }
        for entry in versions.reversed() {
            guard bytes <= Self.comparedBytesMax, steps <= Self.comparedStepsMax else {
                throw .invalidSchema(
                    "the versions to compare exceed \(Self.comparedBytesMax) bytes or \(Self.comparedStepsMax) steps; delete old ones, or use a level that is not transitive"
                )
            }
            let old: any ParsedSchema
            do {
                bytes += try call.state.imports(entry.schema.references, from: subject.context)
                    .reduce(entry.schema.text.utf8.count) { $0 + $1.text.utf8.count }
                old = try call.cache.parsed(entry.schema, in: call.state)
            } catch {
                warnings.append(
                    "Compatibility with version \(entry.version) was not checked, because that cannot be parsed: \(error.reason)"
                )
                continue
            }
            let new = try checkingSchema { try parsed.get() }
            var reasons: [String] = []
            if !level.hasPrefix("FORWARD") {
                reasons += try compare(new, old, "the new schema reads version \(entry.version)")
            }
            if !level.hasPrefix("BACKWARD") {
                reasons += try compare(old, new, "version \(entry.version) reads the new schema")
            }
            if !reasons.isEmpty { return (reasons, warnings) }
        }
        return ([], warnings)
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
            if !isNew, call.state[key] == nil { return reference }
            guard let target = call.state[key], !(isNew && target.isDeleted) else {
                throw .invalidSchema(
                    "the referenced version \(key.version) of subject '\(key.subject)' does not exist")
            }
            reference.version = target.version
            return reference
        }
    }
}
