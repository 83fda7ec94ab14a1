import JSONValues
import Metadata
import SchemaClient

/// The registry's subjects, their versions, and the differences between those.
struct SubjectViews {
    private let call: APICall
    private let registry: RegistryClient

    init(_ call: APICall) { (self.call, registry) = (call, RegistryClient(call.admin)) }

    func list() throws -> JSON {
        try summaries(call.page(try registry.subjects(), key: { $0 })) { try registry.schema(of: $0) }
    }

    /// Newest first.
    func versions() throws -> JSON {
        let subject = try subject()
        return try summaries(
            call.page(try registry.versions(of: subject), key: { sortKey(Int64(Int32.max) - Int64($0)) })
        ) {
            try registry.schema(of: subject, version: $0)
        }
    }

    func describe() throws -> JSON {
        let schema = try schema("version")
        let settings = try registry.settings(of: schema.subject)
        let references = schema.source.references.map {
            SchemaReference(
                name: $0.name, subject: $0.qualifiedSubject(from: schema.subject), version: $0.version
            ).json
        }
        let isDeleted = schema.json["deleted"]?.isTrue == true
        return schema.summary.adding([
            "guid": schema.json["guid"] ?? .null, "deleted": .bool(isDeleted),
            "schema": .string(schema.source.prettyText),
            "references": .array(references),
            "versions": .of(try registry.versions(of: schema.subject, deleted: isDeleted)),
            "compatibility": .string(settings.compatibility), "mode": .string(settings.mode),
        ])
    }

    func diff() throws -> JSON {
        let (old, new) = (try schema("from"), try schema("to"))
        return [
            "from": .of(old.version), "to": .of(new.version),
            "hunks": SchemaDiff(from: old.source, to: new.source).json,
        ]
    }

    private func subject() throws(APIError) -> String {
        guard let name = call.text("subject") else {
            throw .invalid("The query parameter subject is required.")
        }
        return name
    }

    /// A record may name a soft-deleted version.
    private func schema(_ parameter: String) throws -> RegisteredSchema {
        let version = call.integer(parameter).map { Int32(clamping: $0) }
        return try registry.schema(of: try subject(), version: version, deleted: version != nil)
    }

    /// Without those that were deleted meanwhile.
    private func summaries<Item>(_ page: Page<Item>, _ load: (Item) throws -> RegisteredSchema) throws -> JSON
    {
        let items = try page.items.compactMap { item -> JSON? in
            do { return try load(item).summary } catch let failure as RegistryFailure
                where failure.status == 404
            { return nil }
        }
        return JSON.object([("items", .array(items))]).adding(page.navigation)
    }
}

extension APIError {
    init(_ failure: RegistryFailure) {
        let (status, code) =
            switch failure.status {
            case 403: (403, "SUBJECT_AUTHORIZATION_FAILED")
            case 404: (404, "SCHEMA_NOT_FOUND")
            case 501: (404, "SCHEMA_REGISTRY_OFF")
            case 500...: (503, "SCHEMA_REGISTRY_UNAVAILABLE")
            default: (400, "INVALID_REQUEST")
            }
        let advice = failure.isOff ? " If another broker has the listener, use its console." : ""
        self.init(status, code, failure.description + advice)
    }
}

extension APICall {
    /// Where the topic's validation looks for ids.
    func schemaContext(of topic: String) -> String? {
        effectiveConfigs.topic(topic, "confluent.schema.validation.context.name").value.flatMap {
            ["", "default"].contains($0) ? nil : $0
        }
    }
}
