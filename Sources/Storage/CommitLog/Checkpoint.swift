import Records
import Vocabulary

/// Kafka's text for checkpoints, version 0: a line with the version, one with the count, then a row a line.
enum CheckpointText {
    static func encode(_ rows: [String]) -> [UInt8] {
        var text = "0\n\(rows.count)\n"
        for row in rows { text += row + "\n" }
        return Array(text.utf8)
    }

    /// - Returns: nil unless every row is there and has so many fields.
    static func decode(_ bytes: [UInt8], fields: Int) -> [[Substring]]? {
        guard let text = String(validating: bytes, as: UTF8.self) else { return nil }
        let lines = text.utf8.split(separator: UInt8(ascii: "\n")).map(Substring.init)
        guard lines.count >= 2, lines[0] == "0", let count = Int(lines[1]), count == lines.count - 2 else {
            return nil
        }
        // The last row's end proves that it is whole: `5 1` could be the beginning of `5 17`.
        guard bytes.last == UInt8(ascii: "\n") else { return nil }
        var rows: [[Substring]] = []
        rows.reserveCapacity(count)
        for line in lines.dropFirst(2) {
            let row = line.utf8.split(separator: UInt8(ascii: " ")).map(Substring.init)
            guard row.count == fields else { return nil }
            rows.append(row)
        }
        return rows
    }

    /// Offsets by partition, as Kafka's three files have them. A log that starts at 0 is not named.
    static func encode(_ offsets: [TopicPartition: Offset], _ kind: CheckpointKind) -> [UInt8] {
        let rows: [String] = offsets.filter { $0.value > 0 || kind != .logStartOffset }.sorted { $0.key < $1.key }.map {
            "\($0.key.topic) \($0.key.partition) \($0.value)"
        }
        // A wrong start offset would spread to the other replicas, and delete their records.
        guard kind == .logStartOffset, !rows.isEmpty else { return encode(rows) }
        return encode(["\(checksumRow.topic) 0 \(encode(rows).withUnsafeBytes { crc32c($0) })"] + rows)
    }

    /// No topic can have this name, so releases that do not know the row ignore it.
    private static let checksumRow: TopicPartition = TopicPartition(topic: "#crc", partition: 0)

    /// - Returns: nil when the file is damaged.
    static func offsets(_ bytes: [UInt8]) -> [TopicPartition: Offset]? {
        guard let rows = decode(bytes, fields: 3) else { return nil }
        var offsets = [TopicPartition: Offset](minimumCapacity: rows.count)
        for row in rows {
            guard let partition = Int32(row[1]), let offset = Int64(row[2]), partition >= 0, offset >= 0 else { return nil }
            offsets[TopicPartition(topic: String(row[0]), partition: partition)] = Offset(offset)
        }
        return offsets.removeValue(forKey: checksumRow) == nil || encode(offsets, .logStartOffset) == bytes ? offsets : nil
    }
}
