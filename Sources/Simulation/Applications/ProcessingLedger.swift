import Client
import HashTreeCollections
import Metadata
import Records
import Vocabulary

/// What the applications of one group were given and have processed, judged by the topics' ledgers.
final class ProcessingLedger {
    struct Input: Hashable {
        let partition: TopicIDPartition
        let offset: Int64
    }

    let logs: [RecordLedger]
    var processed: Set<Input> = []
    private unowned let cluster: Cluster
    /// The assignments that have returned records of each partition, in order.
    private var owners: [TopicIDPartition: [Int]] = [:]

    init(logs: [RecordLedger], cluster: Cluster) { (self.logs, self.cluster) = (logs, cluster) }

    /// Checks a record that a client has returned.
    func receive(
        _ record: FetchedChunk.Record, _ payload: RawSpan, from place: TopicPartition, of topic: TopicID,
        readsCommitted: Bool
    ) -> Input {
        let input = Input(
            partition: TopicIDPartition(topic: topic, partition: place.partition), offset: record.offset.value
        )
        guard let log = logs.first(where: { $0.id == place }), log.isCertain,
            cluster.newestImage?.topicIDs[place.topic] == topic
        else { return input }
        let found = KeyedRecord(RecordToSend(record, in: payload))
        cluster.world.check("an application's read of \(place)") { () throws(Violation) in
            let entry = try log.place(found, at: input.offset)
            if readsCommitted {
                try entry.transaction?.resolve(isCommitted: true, by: "offset \(input.offset)")
            }
        }
        return input
    }

    func checkOwner(of input: Input, is serial: Int) {
        guard owners[input.partition]?.last != serial else { return }
        if owners[input.partition]?.contains(serial) == true {
            cluster.world.fail(
                "a partition has one consumer at a time", "\(input) was returned after a successor had read")
        }
        owners[input.partition, default: []].append(serial)
    }

    /// A record that was acknowledged, is still due, and has not been processed.
    func firstMissing(afterFirstProcessed: Bool = false, where isDue: (RecordLedger.Entry) -> Bool) -> String?
    {
        for log in logs {
            guard let topic = cluster.newestImage?.topicIDs[log.topicName] else { continue }
            let key = TopicIDPartition(topic: topic, partition: log.partition)
            let start =
                afterFirstProcessed
                ? processed.lazy.filter { $0.partition == key }.map(\.offset).min() ?? .max : 0
            for entry in log.entries where isDue(entry) {
                guard let offset = entry.offset, offset >= start,
                    !processed.contains(Input(partition: key, offset: offset)),
                    !log.mayBeSkipped(at: offset)
                else { continue }
                return "offset \(offset) of \(log.id)"
            }
        }
        return nil
    }
}

extension KeyedRecord {
    fileprivate init(_ record: RecordToSend) {
        func number(_ bytes: [UInt8]?) -> Int { bytes?.reduce(0) { $0 << 8 | Int($1) } ?? -1 }
        func header(_ name: [UInt8]) -> [UInt8]? { record.headers.last { $0.keyBytes == name }?.value }
        self.init(
            id: number(header(Self.idHeader)), key: number(record.key),
            valueChecksum: record.value?.withUnsafeBytes { crc32c($0) },
            timestamp: record.timestamp.milliseconds,
            schedule: header(Self.scheduleHeader).map { String(decoding: $0, as: UTF8.self) })
    }
}
