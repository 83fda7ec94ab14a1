import Records
import Vocabulary

/// Chooses the records of one tiered partition, and keeps what clients were told about them.
final class TieredLog: ProducerTarget {
    struct Entry {
        let record: KeyedRecord
        var transaction: ModelTransaction?
        /// Nil until a response or a read has shown the record.
        var offset: Int64?
        /// When the record, or the commit of its transaction, was acknowledged.
        var confirmedAtMs: Int64 = .max
    }

    let topic: TieringOptions.Topic
    let partition: Int32
    let exists: Bool = true
    /// By record id.
    private(set) var entries: [Entry] = []
    /// After the last record that a client knows of.
    private(set) var end: Int64 = 0
    private(set) var requestedStart: Int64 = 0
    private(set) var acknowledgedStart: Int64 = 0
    /// Responses to requests from before this time prove nothing, because of an unclean election.
    private(set) var certainSince: Instant = Instant(nanoseconds: 0)
    private var ids: [Int64: Int] = [:]
    private let retentionMs: Int64
    private let world: World

    init(_ topic: TieringOptions.Topic, partition: Int32, retentionMs: Int64, world: World) {
        (self.topic, self.partition, self.retentionMs, self.world) = (topic, partition, retentionMs, world)
    }

    /// Continues the log of a restored cluster.
    convenience init(_ original: TieredLog, restoredAs contents: FetchedRange, world: World) {
        self.init(
            original.topic, partition: original.partition, retentionMs: original.retentionMs, world: world)
        (entries, requestedStart) = (
            original.entries.map { Entry(record: $0.record, transaction: ModelTransaction()) }, contents.start
        )
        for (offset, record, isVisible) in contents.records {
            (entries[record.id].offset, ids[offset], end) = (offset, record.id, offset + 1)
            if isVisible { entries[record.id].transaction = nil }
        }
    }

    var topicName: String { topic.name }

    subscript(offset: Int64) -> Entry? { ids[offset].map { entries[$0] } }

    // MARK: - Writes

    func append(_ count: Int, to builder: inout BatchBuilder, in transaction: ModelTransaction?) -> (Int64) ->
        Void
    {
        let records = (entries.count..<entries.count + count).map { id in
            // The window of keys moves on, so that later writes do not hide a lost value.
            let (key, timestamp) = (
                id / 4 + world.random(0...5), world.wallClockMs - Int64(world.random(0...100))
            )
            let value = [UInt8](repeating: UInt8(id % 256), count: world.random(0...40))
            builder.append(
                timestamp: timestamp, key: ZnodeClient.bytes(of: Int64(key)), value: value,
                headers: [(Array("id".utf8), ZnodeClient.bytes(of: Int64(id)))])
            return KeyedRecord(
                id: id, key: key, valueChecksum: value.withUnsafeBytes { crc32c($0) }, timestamp: timestamp)
        }
        entries += records.map { Entry(record: $0, transaction: transaction) }
        return { [self] base in
            world.check("Produce to \(id)") { () throws(Violation) in
                for (offset, record) in zip(base..., records) {
                    try place(record, at: offset)
                    if transaction == nil { entries[record.id].confirmedAtMs = world.wallClockMs }
                }
            }
        }
    }

    func transactionEnded(isCommitted: Bool) {
        for id in entries.indices.suffix(100) where entries[id].transaction?.isCommitted == true {
            entries[id].confirmedAtMs = min(entries[id].confirmedAtMs, world.wallClockMs)
        }
    }

    /// Notes that a response or a read has shown the record at the offset.
    func place(_ record: KeyedRecord, at offset: Int64) throws(Violation) {
        guard entries.indices.contains(record.id), entries[record.id].record == record else {
            throw Violation("records are unchanged", "no producer sent \(record), found at \(offset)")
        }
        if let other = ids.updateValue(record.id, forKey: offset), other != record.id {
            throw Violation(
                "records keep their offsets", "offset \(offset) has record \(record.id) and had \(other)")
        }
        // A replica that was copied after a batch was deleted cannot recognize its retry.
        if let known = entries[record.id].offset, known != offset, !mayBeDeleted(min(known, offset)) {
            throw Violation("a batch is appended once", "the record at \(known) is also at \(offset)")
        }
        (entries[record.id].offset, end) = (offset, max(end, offset + 1))
    }

    // MARK: - Deletions

    func willDelete(before offset: Int64) { requestedStart = max(requestedStart, offset) }

    func didDelete(before offset: Int64) { acknowledgedStart = max(acknowledgedStart, offset) }

    func mayBeDeleted(_ offset: Int64) -> Bool {
        guard topic == .expiring, offset >= requestedStart else { return offset < requestedStart }
        return self[offset].map { world.wallClockMs - $0.record.timestamp >= retentionMs } ?? true
    }

    func beginUncleanElection() { certainSince = .distantFuture }

    func endUncleanElection(uploadedEnd: Int64) {
        for id in entries.indices where entries[id].offset ?? -1 >= uploadedEnd {
            entries[id] = Entry(record: entries[id].record)
        }
        ids = ids.filter { $0.key < uploadedEnd }
        (end, certainSince) = (min(end, uploadedEnd), world.now)
    }

    // MARK: - Reads

    func check(logStart: Int64) throws(Violation) {
        guard let kept = stride(from: requestedStart, to: logStart, by: 1).first(where: { !mayBeDeleted($0) })
        else { return }
        throw Violation(
            "acknowledged records stay readable",
            "the log starts at \(logStart), and \(kept) is not due for deletion")
    }

    func check(_ fetched: FetchedRange, readsCommitted: Bool) throws(Violation) {
        for (offset, record, isVisible) in fetched.records {
            try place(record, at: offset)
            if let transaction = entries[record.id].transaction {
                if readsCommitted { try transaction.resolve(isCommitted: isVisible, by: "offset \(offset)") }
            } else if !isVisible {
                throw Violation("committed records stay visible", "offset \(offset) counts as aborted")
            }
        }
        let returned = Set(fetched.records.map(\.offset))
        for offset in fetched.start..<fetched.end where !returned.contains(offset) {
            guard let entry = self[offset], !mayBeCompacted(entry, at: offset) else { continue }
            throw Violation("reads have no gaps", "offset \(offset) is missing")
        }
    }

    private func mayBeCompacted(_ entry: Entry, at offset: Int64) -> Bool {
        guard topic == .compacted else { return false }
        if let transaction = entry.transaction, transaction.isCommitted != true { return true }
        return entries.contains {
            $0.record.key == entry.record.key && $0.offset ?? .max > offset
                && $0.transaction?.mayBeCommitted != false
        }
    }
}
