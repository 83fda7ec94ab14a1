import JSONValues
import Metadata
import Platform
import Records
import SchemaClient
import Vocabulary

/// Decodes the records of one read or tail. The schemas are not shared, since each caller has its own ACLs.
final class RecordDecoding {
    struct Fields {
        var key: FieldDecoder.Outcome
        let value: FieldDecoder.Outcome
        var keyInteger: Int64?

        func matches(_ search: TextSearch) -> Bool {
            func holds(_ text: consuming String) -> Bool {
                text.withUTF8 { search.isFound(in: UnsafeRawBufferPointer($0)) }
            }
            if case .decoded(let json, _) = value, holds(json) { return true }
            if case .decoded(let json, _) = key, holds(json) { return true }
            return keyInteger.map { holds(String($0)) } ?? false
        }

        func members(shortening shorten: (String) -> String) -> [(String, JSON)] {
            var members: [(String, JSON)] = keyInteger.map { [("keyInteger", .string(String($0)))] } ?? []
            for (name, outcome) in [("key", key), ("value", value)] {
                switch outcome {
                case .null, .untagged: break
                case .decoded(let json, let schema):
                    members += [(name + "Json", .string(shorten(json))), (name + "Schema", schema.summary)]
                case .failed(let reason): members.append((name + "Error", .string(reason)))
                }
            }
            return members
        }
    }

    private static let missesMax: Int = 100
    private static let outagePauseMs: Int64 = 5000

    private let call: APICall
    private let keys: FieldDecoder
    private let values: FieldDecoder
    private var hasSchemas: Bool = false
    private var outage: (reason: String, until: Instant)?
    private(set) var failedRecords: Int = 0

    init(_ call: APICall, topic: String) {
        let (registry, context) = (RegistryClient(call.admin), call.schemaContext(of: topic))
        self.call = call
        keys = FieldDecoder(registry, topic: topic, isKey: true, context: context, missesMax: Self.missesMax)
        values = FieldDecoder(
            registry, topic: topic, isKey: false, context: context, missesMax: Self.missesMax)
    }

    func fields(of record: RecordView, in records: UnsafeRawBufferPointer) -> Fields {
        var fields = Fields(
            key: decode(record, in: records, with: keys), value: decode(record, in: records, with: values))
        if let number = record.key.flatMap({ Self.integer(records[$0]) }) {
            switch fields.key {
            // A 64-bit integer starts like a schema id, and may fit a schema for values by chance.
            case .decoded(_, let schema) where !schema.subject.exact.hasSuffix("-value"): break
            default: (fields.key, fields.keyInteger) = (.untagged, number)
            }
        }
        switch (fields.key, fields.value) {
        case (.failed, _), (_, .failed): failedRecords += 1
        default: break
        }
        return fields
    }

    /// Records stay readable as bytes while the registry is unavailable.
    private func decode(_ record: RecordView, in records: UnsafeRawBufferPointer, with decoder: FieldDecoder)
        -> FieldDecoder.Outcome
    {
        guard decoder.isTagged(record, in: records) else { return .untagged }
        hasSchemas = hasSchemas || call.image.topic(named: "\(TopicName.schemas)") != nil
        guard hasSchemas else { return .untagged }
        if let outage, SystemClock.instant() < outage.until { return .failed(reason: outage.reason) }
        do { return try decoder.decode(record, in: records) } catch {
            let reason = (error as? APIError)?.message ?? "\(error)"
            outage = (reason, SystemClock.instant().adding(milliseconds: Self.outagePauseMs))
            return .failed(reason: reason)
        }
    }

    /// As Kafka's IntegerSerializer and LongSerializer write it, unless the bytes are text.
    private static func integer(_ bytes: Slice<UnsafeRawBufferPointer>) -> Int64? {
        guard bytes.count == 4 || bytes.count == 8,
            bytes.contains(where: { $0 < UInt8(ascii: "\t") })
                || String(validating: bytes, as: UTF8.self) == nil
        else { return nil }
        let bits: Int64 = bytes.reduce(0) { $0 << 8 | Int64($1) }
        return bytes.count == 4 ? Int64(Int32(truncatingIfNeeded: bits)) : bits
    }
}
