import JSONValues
package import Messages
import SchemaModel
import Schemas
import Vocabulary

/// One request of Confluent's REST API, against one state. It only reads: changes come out as records.
package struct RegistryCall: Sendable {
    let state: RegistryState
    let cache: ParseCache
    let clusterID: String
    /// From a path that starts with `/contexts/NAME/`.
    let context: String
    private let request: SchemaRegistryRequest
    private let path: [String]
    private let isAllowed: @Sendable (SubjectAccess) -> Bool

    package init(
        _ request: SchemaRegistryRequest, state: RegistryState, cache: ParseCache, clusterID: String = "",
        isAllowed: @escaping @Sendable (SubjectAccess) -> Bool
    ) {
        (self.request, self.state, self.cache, self.isAllowed) = (request, state, cache, isAllowed)
        self.clusterID = clusterID
        let hasContext = request.path.count > 2 && request.path[0] == "contexts"
        (context, path) =
            hasContext
            ? (Self.context(named: request.path[1]), Array(request.path[2...])) : (".", request.path)
    }

    static func context(named text: String) -> String {
        let name = text.exact.split(separator: ":").joined()
        return name.exact.hasPrefix(".") ? name : "." + name
    }

    /// A lookup by id or GUID that parses nothing.
    package var isPlainLookup: Bool {
        request.method == "GET" && path.count == 3 && path[0] == "schemas" && parameter("format") == nil
    }

    package func run() -> RegistryOutcome {
        do { return try RegistryRoutes(call: self, method: request.method, path: path).run() } catch {
            return RegistryOutcome(error)
        }
    }

    // MARK: - Arguments

    func parameters(_ name: String) -> [String] { request.parameters.filter { $0.name == name }.map(\.value) }
    func parameter(_ name: String) -> String? { parameters(name).first }
    func flag(_ name: String) -> Bool { parameter(name)?.lowercased() == "true" }

    func body() throws(RegistryError) -> JSON {
        guard request.body.count <= 2 * SchemaLimits.textBytes else {
            throw RegistryError(413, "The body exceeds \(2 * SchemaLimits.textBytes) bytes.")
        }
        let json: JSON
        do { json = request.body.isEmpty ? .null : try JSON.parseLeniently(request.body) } catch {
            throw RegistryError(
                400,
                "The body is not valid JSON: \(error.reason) (line \(error.line), column \(error.column)).")
        }
        guard json.isObject else { throw RegistryError(422, "The body must be a JSON object.") }
        return json.convertingScalars()
    }

    func page<Item>(_ items: [Item], _ json: (Item) -> JSON) -> RegistryOutcome {
        let (offset, limit) = (
            parameter("offset").flatMap { Int($0) } ?? 0, parameter("limit").flatMap { Int($0) } ?? -1
        )
        return RegistryOutcome(
            .array(items.dropFirst(max(0, offset)).prefix(limit > 0 ? limit : .max).map(json)))
    }

    /// -1 for the latest.
    func version(_ text: String) throws(RegistryError) -> Int32 {
        guard let number = text.lowercased() == "latest" ? -1 : Int32(text), number > 0 || number == -1 else {
            throw RegistryError(
                42202,
                "'\(text)' is not a valid version id. Use a number from 1 to \(Int32.max), or \"latest\".")
        }
        return number
    }

    // MARK: - Checks

    func mayDescribe(_ subject: Subject) -> Bool {
        isAllowed(SubjectAccess(operation: .describe, subject: subject))
    }

    @discardableResult
    func require(_ operation: SubjectAccess.Operation, on subject: Subject, named name: String? = nil)
        throws(RegistryError) -> SubjectAccess
    {
        let access = SubjectAccess(operation: operation, subject: subject)
        if isAllowed(access) { return access }
        var error = RegistryError(
            40301,
            "The ACLs do not allow this user to \(operation) \(name ?? (subject.isContext ? "a whole context" : "subject '\(subject)'"))."
        )
        error.denied = access
        throw error
    }

    func requireValid(_ subject: Subject, orContext: Bool = false) throws(RegistryError) {
        let text = subject.description
        let isReserved =
            ["__GLOBAL", "__EMPTY"].contains(subject.name) || subject.context == Subject.anyContext
            || !orContext && (subject.isContext || subject.context == Subject.global.context)
        guard
            isReserved || text.utf8.count > Subject.bytesMax || Subject(text) != subject
                || text.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else { return }
        throw RegistryError(
            42208,
            "The subject's name is reserved, has a control character, or exceeds \(Subject.bytesMax) bytes.")
    }

    func requireWritable(_ subject: Subject) throws(RegistryError) {
        if state.mode(of: subject).hasPrefix("READONLY") {
            throw .notPermitted("Subject '\(subject)' is in read-only mode.")
        }
    }

    func find(_ version: Int32, of subject: Subject, deleted: Bool) throws(RegistryError) -> SubjectVersion {
        if version == -1, deleted, let last = state.versions(of: subject, deleted: true).last {
            return state[VersionKey(subject: subject, version: -1)] ?? last
        }
        if let entry = state[VersionKey(subject: subject, version: version)], deleted || !entry.isDeleted {
            return entry
        }
        throw state.versions(of: subject, deleted: deleted).isEmpty
            ? .noSubject(subject) : .noVersion(version)
    }

    // MARK: - Responses

    func parsed(_ schema: StoredSchema) throws(RegistryError) -> any ParsedSchema {
        try checkingSchema { try cache.parsed(schema, in: state) }
    }

    /// In the requested `format`, or as it is stored if it cannot be parsed.
    func text(of schema: StoredSchema) -> String {
        guard let format = parameter("format"), !format.isEmpty else { return schema.text }
        return (try? parsed(schema))?.text(format: format) ?? schema.text
    }

    /// - Parameter subject: nil in the response to a registration.
    func json(_ entry: SubjectVersion, of subject: Subject?, hasID: Bool = true, text: String) -> JSON {
        var members: [(String, JSON)] = subject.map { [("subject", .string($0.description))] } ?? []
        members.append(("version", .of(entry.version)))
        if hasID { members.append(("id", .of(entry.id))) }
        members += [
            ("guid", .string(entry.schema.guid.description)),
            ("schemaType", .string(entry.schema.format.rawValue)),
        ]
        members += entry.schema.attachments + [("schema", .string(text))]
        if subject != nil { members += [("ts", .int(entry.timestamp)), ("deleted", .bool(entry.isDeleted))] }
        return .object(members)
    }
}
