package import Client
package import JSONValues
import Records
package import Vocabulary

/// How `consume` prints a record: one of the named forms, or a template in kcat's manner.
package struct RecordFormat: Sendable {
    package enum Piece: Sendable {
        case text([UInt8])
        case topic, partition, offset, key, value, timestamp, headers, keySize, valueSize
    }
    package enum Form: Sendable { case json, pieces([Piece]) }
    private let form: Form

    package init(form: Form) { self.form = form }

    func write(
        _ record: FetchedChunk.Record, _ decoded: DecodedRecord, of place: TopicPartition, _ payload: RawSpan,
        _ out: inout Output
    ) {
        switch form {
        case .json: out.append(line: Self.json(record, place, payload, decoded))
        case .pieces(let pieces):
            for piece in pieces { write(piece, record, decoded, place, payload, &out) }
        }
    }

    private func write(
        _ piece: Piece, _ record: FetchedChunk.Record, _ decoded: DecodedRecord, _ place: TopicPartition,
        _ payload: RawSpan, _ out: inout Output
    ) {
        switch piece {
        case .text(let bytes): out.append(verbatim: bytes)
        case .topic: out.append(payload: place.topic.utf8)
        case .partition: out.append(verbatim: String(place.partition).utf8)
        case .offset: out.append(verbatim: String(record.offset.value).utf8)
        case .timestamp: out.append(verbatim: String(record.timestamp.milliseconds).utf8)
        case .key: append(decoded.key, or: record.view.key, payload, &out)
        case .value: append(decoded.value, or: record.view.value, payload, &out)
        case .keySize: out.append(verbatim: String(record.view.key?.count ?? -1).utf8)
        case .valueSize: out.append(verbatim: String(record.view.value?.count ?? -1).utf8)
        case .headers:
            var separator = ""
            try? forEachHeader(of: record.view, in: payload) { key, value in
                out.append(verbatim: separator.utf8)
                append(key, payload, &out)
                out.append(verbatim: "=".utf8)
                append(value, payload, &out)
                separator = ","
            }
        }
    }

    private func append(_ field: DecodedRecord.Field, or range: Range<Int>?, _ payload: RawSpan, _ out: inout Output) {
        if case .text(let text) = field { out.append(payload: text.utf8) } else { append(range, payload, &out) }
    }

    private func append(_ range: Range<Int>?, _ payload: RawSpan, _ out: inout Output) {
        guard let range else { return }
        payload.extracting(range).withUnsafeBytes { out.append(payload: $0) }
    }

    private static func bytes(_ range: Range<Int>, _ payload: RawSpan) -> [UInt8] {
        payload.extracting(range).withUnsafeBytes { Array($0) }
    }

    private static func member(_ name: String, _ field: DecodedRecord.Field, or range: Range<Int>?, _ payload: RawSpan) -> (String, JSON) {
        if case .text(let text) = field { return (name, .string(text)) }
        return JSON.field(name, range.map { bytes($0, payload)[...] })
    }

    /// Keys and values that are no UTF-8 come as `keyBase64` and `valueBase64`.
    package static func json(
        _ record: FetchedChunk.Record, _ place: TopicPartition, _ payload: RawSpan, _ decoded: DecodedRecord = DecodedRecord()
    ) -> JSON {
        var pairs: [(String, JSON)] = [
            ("topic", .string(place.topic)), ("partition", .int(Int64(place.partition))),
            ("offset", .int(record.offset.value)), ("timestamp", .int(record.timestamp.milliseconds)),
            ("timestampType", .string(record.timestampType == .createTime ? "CreateTime" : "LogAppendTime")),
        ]
        pairs.append(member("key", decoded.key, or: record.view.key, payload))
        pairs.append(member("value", decoded.value, or: record.view.value, payload))
        for (field, reason) in decoded.failures { pairs.append((field + "Error", .string(reason))) }
        var headers: [JSON] = []
        try? forEachHeader(of: record.view, in: payload) { key, value in
            headers.append(.header(name: bytes(key, payload)[...], value: value.map { bytes($0, payload)[...] }))
        }
        pairs.append(("headers", .array(headers)))
        return .object(pairs)
    }
}
