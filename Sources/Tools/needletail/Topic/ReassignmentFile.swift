import CommandSupport
import JSONValues
import Vocabulary

/// Replica assignments in the JSON format of `kafka-reassign-partitions.sh`.
enum ReassignmentFile {
    typealias Assignment = (topic: String, partition: Int32, replicas: [Int32])

    static func json(_ assignments: [Assignment]) -> JSON {
        let partitions = assignments.map { entry in
            JSON.object([
                ("topic", .string(entry.topic)), ("partition", .int(Int64(entry.partition))),
                ("replicas", .ints(entry.replicas)),
            ])
        }
        return .object([("version", .int(1)), ("partitions", .array(partitions))])
    }

    /// - Parameter path: `-` for standard input.
    static func read(_ path: String) throws -> [Assignment] {
        let bytes: [UInt8] = try Array(readInput(path).utf8)
        let document: JSON
        do { document = try JSON.parse(bytes) } catch {
            throw Failure.failed(
                "\(path), line \(error.line), column \(error.column): \(error.reason); the file must hold only one plan, in JSON"
            )
        }
        guard document["version"]?.number ?? 1 == 1,
            let entries = document["partitions"]?.array, !entries.isEmpty
        else {
            throw Failure.failed(#"\#(path) is not JSON of the form {"version":1,"partitions":[...]}"#)
        }
        var seen: Set<TopicPartition> = []
        return try entries.enumerated().map { index, entry in
            let replicas = (entry["replicas"]?.array ?? []).map(integer)
            guard let topic = entry["topic"]?.string, let partition = entry["partition"].flatMap(integer),
                !replicas.isEmpty, !replicas.contains(nil)
            else {
                throw Failure.failed("\(path): partitions[\(index)] needs a topic, a partition and replicas")
            }
            let place = TopicPartition(topic: topic, partition: partition)
            guard seen.insert(place).inserted else { throw Failure.failed("\(path) names \(place) twice") }
            guard (entry["log_dirs"]?.array ?? []).allSatisfy({ $0.string == "any" }) else {
                throw Failure.failed("\(path): the log_dirs of \(place) must be \"any\"")
            }
            return (topic, partition, replicas.compactMap { $0 })
        }
    }

    private static func integer(_ value: JSON) -> Int32? { value.number.flatMap { Int32(exactly: $0) } }
}
