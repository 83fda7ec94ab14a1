import Client
import ClientRuntime
import Cryptography
import Records
import Vocabulary

/// Filters records, and writes them as `needletail consume --format json` does.
struct RecordJSON {
    private static let headersMax: Int = 10_000

    private let search: TextSearch?
    private let fieldBytesMax: Int

    init(_ call: APICall) {
        (search, fieldBytesMax) = (
            call.text("search").map(TextSearch.init), Int(call.integer("maxFieldBytes") ?? .max)
        )
    }

    func matches(_ record: RecordView, _ payload: RawSpan) -> Bool {
        guard let search else { return true }
        return payload.withUnsafeBytes { bytes in
            let holds = { (range: Range<Int>?) in
                range.map { search.isFound(in: UnsafeRawBufferPointer(rebasing: bytes[$0])) } ?? false
            }
            if holds(record.value) || holds(record.key) { return true }
            // The encoded headers include lengths, which must not match.
            guard holds(record.headers) else { return false }
            var isFound = false
            try? forEachHeader(of: record, in: bytes.bytes) { name, value in
                isFound = isFound || holds(name) || holds(value)
            }
            return isFound
        }
    }

    /// - Returns: the record, and about how much memory it takes.
    func json(of record: FetchedChunk.Record, in place: TopicPartition, _ payload: RawSpan) -> (
        json: JSON, bytes: Int
    ) {
        var (isTruncated, total) = (false, 200)
        func copy(_ range: Range<Int>?) -> ArraySlice<UInt8>? {
            guard let range else { return nil }
            var bytes = payload.extracting(range).withUnsafeBytes {
                ArraySlice($0.prefix(min(range.count - 1, fieldBytesMax) + 1))
            }
            if range.count > fieldBytesMax {
                isTruncated = true
                // Between two characters, so that text stays text.
                let end = (max(0, fieldBytesMax - 3)...fieldBytesMax).last { !UTF8.isContinuation(bytes[$0]) }
                bytes = bytes.prefix(end ?? fieldBytesMax)
            }
            total += bytes.count
            return bytes
        }
        var (ranges, headerBytes) = ([(name: Range<Int>, value: Range<Int>?)](), 0)
        try? forEachHeader(of: record.view, in: payload) { name, value in
            headerBytes += 1 + name.count + (value?.count ?? 0)
            if headerBytes <= fieldBytesMax, ranges.count < Self.headersMax { ranges.append((name, value)) }
        }
        var headers: [JSON] = []
        for range in ranges {
            let name = copy(range.name) ?? []
            let exact = Self.field("name", name)
            let names =
                exact.0 == "name"
                ? [exact] : [("name", .string(String(decoding: name, as: UTF8.self))), exact]
            headers.append(.object(names + [Self.field("value", copy(range.value))]))
        }
        let fields = [Self.field("key", copy(record.view.key)), Self.field("value", copy(record.view.value))]
        let head: JSON = [
            "topic": .string(place.topic), "partition": .of(place.partition),
            "offset": .int(record.offset.value),
            "timestamp": .int(record.timestamp.milliseconds),
            "timestampType": .string(record.timestampType == .createTime ? "CreateTime" : "LogAppendTime"),
        ]
        let rest: JSON = [
            "headers": .array(headers), "keySize": .of(record.view.key?.count),
            "valueSize": .of(record.view.value?.count),
            "truncated": .bool(isTruncated || headers.count < record.view.headerCount),
        ]
        return (.object(head.members + fields + rest.members), total + 100 * headers.count)
    }

    static func field(_ name: String, _ bytes: ArraySlice<UInt8>?) -> (String, JSON) {
        guard let bytes else { return (name, .null) }
        return JSON.text(bytes).map { (name, .string($0)) } ?? (
            name + "Base64", .string(Base64.encode(Array(bytes)))
        )
    }
}
