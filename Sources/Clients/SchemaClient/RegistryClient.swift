package import Admin
import Client
package import JSONValues
import Messages
package import SchemaModel
import SchemaRegistry
package import Schemas
import Vocabulary

/// An error response of the registry.
package struct RegistryFailure: Error, CustomStringConvertible {
    package let status: Int
    /// The REST API's `error_code`.
    package let code: Int
    package let description: String

    package var isOff: Bool { status == 501 }
    package var isTemporary: Bool { status >= 500 && !isOff }

    static func invalid(_ reason: String) -> Self {
        Self(status: 422, code: 42201, description: "Invalid schema: \(reason)")
    }
}

/// Sends requests of the registry's REST API over the Kafka protocol.
package struct RegistryClient {
    private let connection: any AdminConnection
    /// If false, a read waits for a broker that is up to date.
    package var acceptsStale: Bool = true
    let warn: (String) -> Void

    package init(_ connection: any AdminConnection, warn: @escaping (String) -> Void = { _ in }) {
        (self.connection, self.warn) = (connection, warn)
    }

    /// A DELETE is not retried, since a second one could delete another version.
    /// - Throws: `RegistryFailure`, or an error of the connection.
    @discardableResult
    package func send(
        _ method: String, _ path: [String], _ query: KeyValuePairs<String, String> = [:], body: JSON? = nil
    ) throws -> JSON {
        var request = SchemaRegistryRequest()
        (request.method, request.path, request.body) = (
            method, path, body.map { Array($0.description.utf8) } ?? []
        )
        request.parameters = query.map { name, value in .init(name: name, value: value) }
        if method == "DELETE" { return try sendToServingBroker(request) }
        var outage: RegistryFailure?
        do {
            return try connection.retrying {
                outage = nil
                do { return try sendToServingBroker(request) } catch let failure as RegistryFailure
                    where failure.isTemporary
                {
                    outage = failure
                    throw ClientError.timedOut
                }
            }
        } catch let error as ClientError { throw outage ?? error }
    }

    /// Until the first schema is registered, only the brokers with a listener serve the registry.
    private func sendToServingBroker(_ request: SchemaRegistryRequest) throws -> JSON {
        var failure: any Error
        do { return try send(request, to: .any) } catch let error as RegistryFailure where error.isOff {
            failure = error
        }
        for broker in connection.runningBrokers {
            do { return try send(request, to: .broker(broker)) } catch let error as RegistryFailure
                where error.isOff
            {
                continue
            } catch let error as ClientError where request.method != "DELETE" {
                failure = error
            }
        }
        throw failure
    }

    private func send(_ request: SchemaRegistryRequest, to target: Cluster.Target) throws -> JSON {
        let result = try connection.exchange([(MessageCall(request), target)], withinMs: nil)[0]
        if case .failure(.unsupported) = result {
            throw RegistryFailure(
                status: 501, code: 501,
                description:
                    "The broker has no built-in schema registry. Apache Kafka and older Needletail releases lack one."
            )
        }
        let response = try result.get()
        try ClientError.check(response.errorCode)
        guard let json = try? response.body.isEmpty ? .null : JSON.parseLeniently(response.body) else {
            throw ClientError.malformed("the schema registry did not send JSON")
        }
        if response.status == RegistryOutcome.staleStatus {
            let reason = "The broker cannot read \(TopicName.schemas), so the newest changes may be missing."
            guard acceptsStale else { throw RegistryFailure(status: 500, code: 50001, description: reason) }
            warn(reason)
        }
        if request.method == "POST" { json["warnings"]?.items.compactMap(\.string).forEach(warn) }
        if response.status < 300 { return json }
        throw RegistryFailure(
            status: Int(response.status), code: Int(json["error_code"]?.integer ?? 0),
            description: json["message"]?.string ?? "HTTP status \(response.status)")
    }

    /// Of all contexts.
    package func subjects(deleted: Bool = false) throws -> [String] {
        try send("GET", ["subjects"], ["deleted": "\(deleted)"]).items.compactMap(\.string)
    }

    package func versions(of subject: String, deleted: Bool = false) throws -> [Int32] {
        try send("GET", ["subjects", subject, "versions"], ["deleted": "\(deleted)"]).items.compactMap(
            \.int32)
    }

    /// - Parameter version: nil for the latest.
    package func schema(of subject: String, version: Int32? = nil, deleted: Bool = false) throws
        -> RegisteredSchema
    {
        let path = ["subjects", subject, "versions", version.map(String.init) ?? "latest"]
        return try RegisteredSchema(try send("GET", path, ["deleted": "\(deleted)"]))
    }

    /// - Parameter subject: selects the context, and is preferred among the subjects that use the id.
    package func schema(_ tag: SchemaTag, near subject: String) throws -> RegisteredSchema {
        guard case .id(let id) = tag else {
            return try RegisteredSchema(try send("GET", ["schemas", "guids", "\(tag)"]))
        }
        return try RegisteredSchema(
            try send("GET", ["schemas", "ids", "\(id)"], ["subject": subject]).adding(["id": .of(id)]))
    }

    /// The ones in effect.
    /// - Parameter subject: nil for the defaults.
    package func settings(of subject: String?) throws -> (compatibility: String, mode: String) {
        (try compatibility(of: subject), try setting("mode", "mode", of: subject))
    }

    package func compatibility(of subject: String?) throws -> String {
        try setting("config", "compatibilityLevel", of: subject)
    }

    private func setting(_ resource: String, _ member: String, of subject: String?) throws -> String {
        try send("GET", [resource, subject].compactMap { $0 }, ["defaultToGlobal": "true"])[member]?.string
            ?? ""
    }

    /// Fetches the references. As in the registry, the first use of a name decides its version.
    /// - Returns: also the size of all the texts.
    package func parse(_ source: SchemaSource, of subject: String) throws -> (
        schema: any ParsedSchema, bytes: Int
    ) {
        var (imports, seen, bytes) = ([SchemaImport](), Set<ExactText>(), 0)
        func visit(_ source: SchemaSource, of subject: String) throws {
            for reference in source.references where seen.insert(reference.name.exact).inserted {
                let target = try schema(
                    of: reference.qualifiedSubject(from: subject), version: reference.version, deleted: true)
                bytes += target.source.text.utf8.count
                guard seen.count <= SchemaLimits.references, bytes <= SchemaLimits.resolvedBytes else {
                    throw RegistryFailure.invalid(
                        "its references exceed \(SchemaLimits.references) schemas or \(SchemaLimits.resolvedBytes) bytes"
                    )
                }
                try visit(target.source, of: target.subject)
                imports.append(SchemaImport(name: reference.name, text: target.source.text))
            }
        }
        try visit(source, of: subject)
        do {
            return (
                try source.format.parse(source.text, imports: imports, isNew: false),
                bytes + source.text.utf8.count
            )
        } catch {
            throw RegistryFailure.invalid(error.reason)
        }
    }
}
