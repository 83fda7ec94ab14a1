import CommitLog
import GroupAPIs
import Partitions
import RemoteLog
import RemoteReads
import Vocabulary

/// The timestamps of lagging groups' next records in the bucket. A round of the lag monitor does not wait for
/// them: it gets those that an earlier round has asked for.
final class RemoteRecordTimes: OlderRecordTimes {
    private static let loadingMax: Int = 16
    private static let knownMax: Int = 10_000

    private let io: RemoteIO
    private var known: [LagReader.Record: Timestamp] = [:]
    private var loading: Set<LagReader.Record> = []

    init(io: RemoteIO) { self.io = io }

    func time(of record: LagReader.Record, in partition: Partition, _ local: LogReader) -> Timestamp? {
        let reader = TieredReader(partition, local)
        func read(_ objects: RemoteObjects) throws(RemoteError) -> Timestamp? {
            defer { objects.readAhead = [] }
            return try reader.remote(at: record.offset, objects)?
                .record(atOrAfter: 0, from: record.offset, skipsMarkers: true)?.timestamp
        }
        if let time = known[record] ?? (try? read(io.makeObjects())) { return time }
        guard loading.count < Self.loadingMax, loading.insert(record).inserted else { return nil }
        io.run(read) { [unowned self] result in
            loading.remove(record)
            if known.count >= Self.knownMax { known = [:] }
            known[record] = try? result.get()
        }
        return nil
    }
}
