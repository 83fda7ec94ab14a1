import ClientRuntime
import CommandSupport
import Vocabulary

/// A group's offsets in the CSV format of `kafka-consumer-groups.sh --export` and `--from-file`.
enum OffsetsFile {
    private static let columns: [String] = ["group", "topic", "partition", "offset"]

    static func lines(_ offsets: [TopicPartition: Int64]) -> [String] {
        offsets.sorted { $0.key < $1.key }.map { "\($0.key.topic),\($0.key.partition),\($0.value)" }
    }

    static func printUndo(_ offsets: [TopicPartition: Int64], group: String) {
        complain(
            "to undo, with the same connection options: echo \(lines(offsets).joined(separator: " ")) | xargs -n1 | "
                + "needletail group reset --from-file - -- \(Escape.shellWord(group))")
    }

    /// Rows are TOPIC,PARTITION,OFFSET. In an export of several groups, they start with the group. A header may give
    /// another order.
    /// - Parameter path: `-` for standard input.
    static func read(_ path: String, group: String) throws -> [TopicPartition: Int64] {
        var offsets: [TopicPartition: Int64] = [:]
        var (header, otherCount): ([String]?, Int) = (nil, 0)
        let csv: CSVReader = CSVReader(trimsSpaces: true)
        for (index, line) in try readInput(path).lines.enumerated() {
            func problem(_ reason: String) -> any Error {
                Failure.failed("\(path), line \(index + 1): \(reason)")
            }
            let fields: [String]
            do { fields = try csv.fields(of: ArraySlice(line.utf8)) } catch { throw problem(error.message) }
            if fields.allSatisfy(\.isEmpty) { continue }
            let names: [String] = fields.map { $0.lowercased() }
            if [columns.dropFirst().sorted(), columns.sorted()].contains(names.sorted()) {
                header = names
                continue
            }
            let order: [String] = header ?? columns.suffix(max(3, fields.count))
            let row: [String: String] = Dictionary(uniqueKeysWithValues: zip(order, fields))
            guard fields.count == order.count, let topic = row["topic"],
                let offset = row["offset"].flatMap({ Int64($0) }),
                offset >= 0, let partition = row["partition"].flatMap({ Int32($0) })
            else {
                throw problem("expected \((header ?? columns.suffix(3)).joined(separator: ",").uppercased())")
            }
            guard row["group"]?.exact ?? group.exact == group.exact else {
                otherCount += 1
                continue
            }
            let place: TopicPartition = TopicPartition(topic: topic, partition: partition)
            guard offsets.updateValue(offset, forKey: place) ?? offset == offset else {
                throw problem("\(place) already has another offset")
            }
        }
        if offsets.isEmpty { throw Failure.failed("\(path) has no offsets for group \(group)") }
        if otherCount > 0 {
            complain(
                "warning: left out \(count(otherCount, "row")) of \(path) for other groups than \(group)")
        }
        return offsets
    }
}
