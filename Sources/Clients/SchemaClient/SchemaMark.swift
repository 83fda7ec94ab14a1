package import Client
import Records
package import Schemas

/// What looks like a schema id or GUID in a key or value. Binary data can look the same.
package struct SchemaMark: Hashable, Sendable {
    enum Form {
        case header, prefix
        /// The prefix of eight bytes, which may be a big-endian number.
        case number
    }

    package let tag: SchemaTag
    let isKey: Bool
    let form: Form

    /// A guess, for when no registry can be asked.
    package var isPlausible: Bool {
        guard case .id(let id) = tag, form == .prefix else { return form == .header }
        return !isKey && (1..<1 << 24).contains(id)
    }
}

extension FetchedChunk {
    package func schemaMarks() throws -> Set<SchemaMark> {
        var marks: Set<SchemaMark> = []
        var (lastKey, lastValue): (SchemaMark?, SchemaMark?) = (nil, nil)
        try forEachMark { mark, _ in
            if mark == (mark.isKey ? lastKey : lastValue) { return }
            if mark.isKey { lastKey = mark } else { lastValue = mark }
            marks.insert(mark)
        }
        return marks
    }

    func forEachMark(_ body: (SchemaMark, _ payload: UnsafeRawBufferPointer) -> Void) throws {
        try forEachRecord { record, payload throws(RecordError) in
            payload.withUnsafeBytes { records in
                Self.visit(record.view, isKey: true, in: records, body)
                Self.visit(record.view, isKey: false, in: records, body)
            }
            return true
        }
    }

    private static func visit(
        _ record: RecordView, isKey: Bool, in records: UnsafeRawBufferPointer,
        _ body: (SchemaMark, UnsafeRawBufferPointer) -> Void
    ) {
        guard let range = isKey ? record.key : record.value else { return }
        let field = UnsafeRawBufferPointer(rebasing: records[range])
        let header = FieldDecoder.header(of: record, isKey: isKey, in: records)
        guard let tag = SchemaTag(header ?? field) else { return }
        if header != nil { return body(SchemaMark(tag: tag, isKey: isKey, form: .header), field) }
        body(
            SchemaMark(tag: tag, isKey: isKey, form: field.count == 8 ? .number : .prefix),
            UnsafeRawBufferPointer(rebasing: field[tag.byteCount...]))
    }
}
