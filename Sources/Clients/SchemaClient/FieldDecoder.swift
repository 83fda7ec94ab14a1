import ClientRuntime
package import Records
import SchemaModel
import Schemas
import Vocabulary

/// Decodes the keys or the values of one topic to JSON, and caches their schemas.
package final class FieldDecoder {
    package enum Outcome {
        case null
        case untagged
        case decoded(json: String, RegisteredSchema)
        case failed(reason: String)
    }

    private typealias Entry = (schema: RegisteredSchema, parsed: any ParsedSchema)

    private static let cachedBytesMax: Int = 8 << 20
    private static let cachedMissesMax: Int = 1000
    /// A missing schema may yet be imported, or its ACL granted.
    private static let missLifetimeMs: Int64 = 5000

    private let registry: RegistryClient
    private let subject: String
    private let isKey: Bool
    private let missesMax: Int
    private let throwsIfDenied: Bool
    private var entries: [SchemaTag: Entry] = [:]
    private var cachedBytes: Int = 0
    private var misses: [SchemaTag: String] = [:]
    private var missesExpireAt: Instant = now()

    /// - Parameter missesMax: the failed lookups after which lookups pause. Binary data may look like a new id in every record.
    package init(
        _ registry: RegistryClient, topic: String, isKey: Bool, context: String?, missesMax: Int = .max,
        throwsIfDenied: Bool = false
    ) {
        (self.registry, self.isKey, self.missesMax) = (registry, isKey, missesMax)
        self.throwsIfDenied = throwsIfDenied
        subject = Self.subject(of: topic, isKey: isKey, context: context)
    }

    /// By the default naming strategy.
    package static func subject(of topic: String, isKey: Bool, context: String?) -> String {
        let prefix = context.map { $0.exact.hasPrefix(".") ? ":\($0):" : ":.\($0):" } ?? ""
        return "\(prefix)\(topic)-\(isKey ? "key" : "value")"
    }

    package func isTagged(_ record: RecordView, in records: UnsafeRawBufferPointer) -> Bool {
        Self.tag(of: record, isKey: isKey, in: records) != nil
    }

    private static func tag(of record: RecordView, isKey: Bool, in records: UnsafeRawBufferPointer)
        -> SchemaTag?
    {
        guard let range = isKey ? record.key : record.value else { return nil }
        return SchemaTag(
            header(of: record, isKey: isKey, in: records) ?? UnsafeRawBufferPointer(rebasing: records[range]))
    }

    /// - Throws: if the registry is unavailable, which says nothing about the record.
    package func decode(_ record: RecordView, in records: UnsafeRawBufferPointer) throws -> Outcome {
        guard let range = isKey ? record.key : record.value else { return .null }
        let (field, header) = (
            UnsafeRawBufferPointer(rebasing: records[range]),
            Self.header(of: record, isKey: isKey, in: records)
        )
        guard let tag = SchemaTag(header ?? field) else { return .untagged }
        guard let entry = try entries[tag] ?? load(tag) else {
            return .failed(
                reason: misses[tag]
                    ?? "Schema \(tag) was not looked up, because too many others were not found.")
        }
        guard let header else {
            return decode(UnsafeRawBufferPointer(rebasing: field[tag.byteCount...]), tag, entry)
        }
        guard entry.schema.source.format == .protobuf else { return decode(field, tag, entry) }
        let indexes: [UInt8] = tag.messageIndexes(in: header) ?? [1]  // A negative count, which fails.
        return (indexes + field).withUnsafeBytes { decode($0, tag, entry) }
    }

    private func decode(_ payload: UnsafeRawBufferPointer, _ tag: SchemaTag, _ entry: Entry) -> Outcome {
        do { return .decoded(json: try entry.parsed.decode(payload), entry.schema) } catch {
            return .failed(
                reason:
                    "The data \(error.isOverLimit ? "cannot be decoded with" : "does not match") schema \(tag) at \(error)"
            )
        }
    }

    /// The last one, which deserializers use.
    static func header(of record: RecordView, isKey: Bool, in records: UnsafeRawBufferPointer)
        -> UnsafeRawBufferPointer?
    {
        if record.headerCount == 0 { return nil }
        let name = SchemaTag.headerName(isKey: isKey).utf8
        var found: Range<Int>?
        try? forEachHeader(of: record, in: records.bytes) { key, value in
            if records[key].elementsEqual(name) { found = value }
        }
        return found.map { UnsafeRawBufferPointer(rebasing: records[$0]) }
    }

    private func load(_ tag: SchemaTag) throws -> Entry? {
        if now() >= missesExpireAt || misses.count >= Self.cachedMissesMax {
            (misses, missesExpireAt) = ([:], now().adding(milliseconds: Self.missLifetimeMs))
        }
        guard misses[tag] == nil, misses.count < missesMax else { return nil }
        do {
            let schema = try registry.schema(tag, near: subject)
            let (parsed, bytes) = try registry.parse(schema.source, of: schema.subject)
            if cachedBytes > Self.cachedBytesMax { (entries, cachedBytes) = ([:], 0) }
            entries[tag] = (schema, parsed)
            cachedBytes += 1024 + bytes
        } catch let failure as RegistryFailure
            where failure.status < 500 && !(throwsIfDenied && failure.status == 403)
        {
            misses[tag] = failure.description
        }
        return entries[tag]
    }
}
