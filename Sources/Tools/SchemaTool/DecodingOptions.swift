import ArgumentParser
package import ClientRuntime
package import CommandSupport
import Records
import SchemaClient

/// The schema options of `consume`.
package struct DecodingOptions: ParsableArguments {
    enum Fields: String, ExpressibleByArgument, CaseIterable { case key, value, both }

    @Option(help: ArgumentHelp("Print Avro, Protobuf or JSON Schema data as JSON.", valueName: "field"))
    var decode: [Fields] = []
    @Option(
        help: ArgumentHelp(
            "The context of the schema ids. (default: that of the topic's subject)", valueName: "name"))
    var schemaContext: String?

    package init() {}

    package func validate() throws {
        if decode.isEmpty, schemaContext != nil {
            throw ValidationError("--schema-context requires --decode.")
        }
    }

    package func decoder(of topics: [String], _ connection: ConnectionOptions, follows: Bool) throws -> (
        any RecordDecoder
    )? {
        if decode.isEmpty { return nil }
        let session = try AdminSession(connection, clientID: "needletail-consume")
        let registry = RegistryClient(session)
        do { try registry.send("GET", []) } catch { throw reported(error) }
        if follows { session.outageTimeoutMs = connection.requestTimeout }
        func decoders(_ field: Fields) -> [String: FieldDecoder] {
            guard decode.contains(field) || decode.contains(.both) else { return [:] }
            return topics.reduce(into: [:]) {
                $0[$1] = FieldDecoder(
                    registry, topic: $1, isKey: field == .key, context: schemaContext, throwsIfDenied: true)
            }
        }
        return RegistryDecoder(
            session: session, keys: decoders(.key), values: decoders(.value), waitsForRegistry: follows)
    }
}

private struct RegistryDecoder: RecordDecoder {
    let session: AdminSession
    let keys: [String: FieldDecoder]
    let values: [String: FieldDecoder]
    let waitsForRegistry: Bool

    func decode(_ record: RecordView, of topic: String, in records: UnsafeRawBufferPointer) throws
        -> DecodedRecord
    {
        try retrying {
            DecodedRecord(
                key: field(try keys[topic]?.decode(record, in: records)),
                value: field(try values[topic]?.decode(record, in: records)))
        }
    }

    func key(of record: RecordView, of topic: String, in records: UnsafeRawBufferPointer) throws -> String? {
        guard let decoder = keys[topic],
            case .decoded(let json, _) = try retrying({ try decoder.decode(record, in: records) })
        else { return nil }
        return json
    }

    private func retrying<Value>(_ body: () throws -> Value) throws -> Value {
        var failures = 0
        while true {
            do {
                if failures > 0 { try session.prepareRetry() }
                return try body()
            } catch {
                guard waitsForRegistry, isOutage(error) else { throw reported(error) }
                // The first failure may only mean that the idle connection was closed.
                if failures == 1 { complain("cannot look up a schema (\(error)); retrying") }
                failures += 1
            }
        }
    }

    private func field(_ outcome: FieldDecoder.Outcome?) -> DecodedRecord.Field {
        switch outcome {
        case nil, .null: .unchanged
        case .untagged: .failed(reason: "It has no schema id.")
        case .decoded(let json, _): .text(json)
        case .failed(let reason): .failed(reason: reason)
        }
    }
}
