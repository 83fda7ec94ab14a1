package import Journal
package import Ports
import Records
import Synchronization
package import Vocabulary

/// What a log directory knows of its logs from one life of the broker to the next.
///
/// In a broker that is stopped it stands in Kafka's three files, whole. In one that runs, in `checkpoint-journal` beside them, to which
/// what has changed is appended, so that it costs what has changed: one write and one sync, however many logs there are. The journal tells
/// by topic id whose marks they are: a topic that takes a deleted one's name inherits none.
///
/// Of Kafka's files each that is not as it was when the journal was begun counts for more than the journal: the last stop wrote it, or
/// someone who wants all logs read again took `recovery-point-offset-checkpoint` away.
///
/// Any thread may call; all that writes waits for the disk.
package final class Checkpoints: Sendable {
    private struct Row {
        var topicID: TopicID
        var marks = LogMarks()
        /// Which cut was its last; 0: none in this life.
        var cut: UInt64 = 0
        /// And where the directory's journal stood then.
        @Indirect var cutAt: JournalPoint? = nil
    }

    private struct Gone: Hashable {
        let partition: TopicPartition
        let topicID: TopicID
    }

    /// What is known. Under a lock that nobody holds while he waits for the disk.
    private struct Table {
        var rows: [TopicPartition: Row] = [:]
        /// Kafka's files or a journal of the life before name partitions, and this life's journal is not begun yet.
        var hasOnlyPast = false
        var cuts: UInt64 = 0
        var keepsHighWatermarks = false
        /// Logs that went, and may return under the same id: the journal of records still has what they had.
        var gone: Set<Gone> = []

        /// The row, if it is of that topic, as far as is known.
        func row(_ partition: TopicPartition, _ topicID: TopicID) -> Row? {
            rows[partition].flatMap { $0.topicID == topicID || $0.topicID == .zero ? $0 : nil }
        }
    }

    /// This life's journal. Its lock is held while it is written, and taken before the table's.
    private struct File {
        /// Nil: there is none yet.
        var file: FileID?
        /// Where the next frame goes, where the zeros behind it end, and how long the journal was when it was begun.
        var end: Int64 = 0
        var filledUpTo: Int64 = 0
        var firstBytes: Int64 = 0
        var isClosed = false
    }

    package let savedTails = SavedTails()
    package let space: ReservedSpace
    let producerMemory: MemoryAccount?
    let wasJournalCorrupt: Bool
    /// `log-start-offset-checkpoint` was intact, so a log that it omits started at 0 when it was written.
    let hasStartOffsets: Bool

    private let disk: any Disk
    /// Of Kafka's files, as they are.
    private let checksums: [UInt32]
    private let table: Mutex<Table>
    private let journal = Mutex(File())
    /// What has the logs' records before their files do.
    private let records = Mutex<Journal?>(nil)

    /// The journal is begun anew when it is twice as long as it was, and this.
    private static let growthBytes: Int64 = 64 << 10
    /// Zeros in front of the next frame: a cut finds room on a full disk, and a sync need not write the file's size. None where
    /// there is little room already.
    private static let zeros = [UInt8](repeating: 0, count: 16 << 10)
    private static let fillsAbove: Int64 = 1 << 20

    private init(disk: any Disk, checksums: [UInt32], table: sending Table, wasJournalCorrupt: Bool, hasStartOffsets: Bool, producerMemory: MemoryAccount?) {
        self.producerMemory = producerMemory
        self.wasJournalCorrupt = wasJournalCorrupt
        self.hasStartOffsets = hasStartOffsets
        self.disk = disk
        space = ReservedSpace(disk: disk)
        self.checksums = checksums
        self.table = Mutex(table)
    }

    // MARK: - The life before

    /// - Parameter warnings: gets a sentence for each file that is damaged.
    static func load(_ disk: any Disk, _ warnings: inout [String], producerMemory: MemoryAccount? = nil) throws(DiskError) -> Checkpoints {
        var checksums: [UInt32] = []
        var tables: [[TopicPartition: Offset]] = []
        var intact: Set<CheckpointKind> = []
        for kind in CheckpointKind.allCases {
            let bytes = try disk.readWhole(kind.fileName)
            let table = bytes.map(CheckpointText.offsets) ?? [:]
            if table == nil { warnings.append("\(kind.fileName) is corrupt and was ignored") }
            if bytes != nil, table != nil { intact.insert(kind) }
            checksums.append(bytes.map(checksum) ?? 0)
            tables.append(table ?? [:])
        }
        let bytes = try disk.readWhole(CheckpointJournal.fileName)
        let journal = bytes.map(CheckpointJournal.decode) ?? CheckpointJournal.Contents()
        var known = Table()
        for row in journal.rows { known.rows[row.partition] = Row(topicID: row.topicID, marks: row.marks, cutAt: row.cut) }
        for (index, kind) in CheckpointKind.allCases.enumerated()
        where journal.checksums.isEmpty || journal.checksums[index] != checksums[index] {
            // High watermarks and start offsets are evidence of loss, which an unreadable file must not erase.
            guard intact.contains(kind) || kind == .recoveryPoint else { continue }
            for partition in known.rows.keys { known.rows[partition]!.marks[kind] = nil }
            known.rows.reserveCapacity(tables[index].count)
            for (partition, offset) in tables[index] {
                known.rows[partition, default: Row(topicID: .zero)].marks[kind] = offset
            }
        }
        if journal.isDamaged {
            // What is lost may have been a cut: no recovery point can be trusted.
            for partition in known.rows.keys { known.rows[partition]!.marks.recoveryPoint = nil }
            warnings.append("\(CheckpointJournal.fileName) is corrupt; scanning all logs in full")
        }
        known.hasOnlyPast = !known.rows.isEmpty || journal.isDamaged
        return Checkpoints(
            disk: disk, checksums: checksums, table: known, wasJournalCorrupt: journal.isDamaged,
            hasStartOffsets: intact.contains(.logStartOffset), producerMemory: producerMemory)
    }

    private static func checksum(_ bytes: [UInt8]) -> UInt32 { max(1, bytes.withUnsafeBytes { crc32c($0) }) }

    // MARK: - Looking

    package func marks(of partition: TopicPartition, _ topicID: TopicID) -> LogMarks {
        table.withLock { $0.row(partition, topicID)?.marks ?? LogMarks() }
    }

    /// False if the marks are known only by the topic's name, as after a clean shutdown.
    package func hasTopicID(of partition: TopicPartition) -> Bool {
        table.withLock { $0.rows[partition]?.topicID != .zero }
    }

    /// What the journal of records had taken of the log before this counts for nothing; nil: all counts.
    package func cut(of partition: TopicPartition, _ topicID: TopicID) -> JournalPoint? {
        table.withLock { $0.row(partition, topicID)?.cutAt }
    }

    /// From here on the logs' records go to that journal, and a cut must be told to it too.
    package func use(_ journal: Journal) { records.withLock { $0 = journal } }

    var hasJournaledRecords: Bool { records.withLock { $0 != nil } }

    /// How many cuts there have been: to be asked before logs are looked at, for `note`.
    package var cuts: UInt64 { table.withLock { $0.cuts } }

    // MARK: - Logs that come and go

    /// These logs are here, and no others: what is known of others is forgotten.
    package func keep(only logs: [(partition: TopicPartition, topicID: TopicID)]) {
        table.withLock { table in
            var rows = [TopicPartition: Row](minimumCapacity: logs.count)
            for (partition, topicID) in logs {
                var row = table.row(partition, topicID) ?? Row(topicID: topicID)
                row.topicID = topicID
                rows[partition] = row
            }
            table.rows = rows
        }
    }

    /// Begins this life's journal, unless there is nothing that it must tell better than the files of the life before.
    package func begin() throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            if table.withLock({ $0.hasOnlyPast }) { try writeAnew(&journal) }
        }
    }

    /// A log of that name is about to be made: nothing that is known of an earlier one may pass for its own after a crash.
    /// Waits for the disk only where there is something to forget.
    func willMake(_ partition: TopicPartition, _ topicID: TopicID) throws(DiskError) {
        let (old, hasOnlyPast, isBack) = table.withLock { table in
            let old = table.row(partition, topicID)?.marks ?? LogMarks()
            table.rows[partition] = Row(topicID: topicID, marks: old, cut: table.rows[partition]?.cut ?? 0)
            return (old, table.hasOnlyPast, table.gone.remove(Gone(partition: partition, topicID: topicID)) != nil)
        }
        // Kafka's files do not say whose log theirs was: the journal does.
        if hasOnlyPast { try begin() }
        if old == LogMarks(), !isBack { return }
        try journal.withLock { journal throws(DiskError) in
            let point = records.withLock { $0?.point }
            try write([.init(partition: partition, topicID: topicID, marks: LogMarks(), cut: point)], &journal)
        }
    }

    /// The log is gone.
    ///
    /// - Parameter mayReturn: its topic is still there: the partition has moved away.
    package func forget(_ partition: TopicPartition, _ topicID: TopicID, mayReturn: Bool = true) {
        table.withLock { table in
            if table.rows[partition]?.topicID == topicID { table.rows[partition] = nil }
            if mayReturn { table.gone.insert(Gone(partition: partition, topicID: topicID)) }
        }
    }

    // MARK: - What changes

    /// Writes down what has changed of these logs, with one sync. Marks only rise, but by a cut: what was seen earlier takes nothing back.
    ///
    /// - Parameter cuts: what the property was before the first of them was looked at. One that was cut since is left out: what was seen
    ///   is no more, and will be looked at again.
    package func note(
        _ logs: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)], seenAfter cuts: UInt64
    ) throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            if journal.isClosed { return }
            let changed = table.withLock { table in
                logs.compactMap { log -> CheckpointJournal.Row? in
                    guard let row = table.rows[log.partition], row.topicID == log.topicID, row.cut <= cuts else { return nil }
                    let marks = row.marks.raised(to: log.marks)
                    return marks == row.marks
                        ? nil : .init(partition: log.partition, topicID: log.topicID, marks: marks, cut: row.cutAt)
                }
            }
            try write(changed, &journal)
        }
    }

    /// These logs' directories are on the disk for good: from now on one that is missing has vanished, and is not one that was never made.
    package func noteInPlace(_ logs: [(partition: TopicPartition, topicID: TopicID)]) throws(DiskError) {
        try note(logs.map { ($0.partition, $0.topicID, LogMarks(highWatermark: 0)) }, seenAfter: .max)
    }

    /// A log is about to lose what it has from `offset` on. Other records will take its place, so nothing may vouch for that any more,
    /// even if the power fails when the log has grown again. What stays must be in the log's files: the journal of records forgets it all.
    ///
    /// - Parameter recoveryPoint: a tighter limit for it, where compaction has left no batch that ends at `offset`.
    func willCut(_ partition: TopicPartition, _ topicID: TopicID, to offset: Offset, recoveryPoint: Offset? = nil) throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            guard let old = table.withLock({ $0.row(partition, topicID)?.marks }) else { return }
            var marks = old.limited(to: offset)
            marks.recoveryPoint = marks.recoveryPoint.map { min($0, recoveryPoint ?? $0) }
            let point = records.withLock { $0?.point }
            if marks != old || point != nil {
                try write([.init(partition: partition, topicID: topicID, marks: marks, cut: point)], &journal)
            }
            table.withLock { table in
                table.cuts += 1
                table.rows[partition]?.cut = table.cuts
            }
        }
    }

    /// Segments that lie wholly below `offset` are about to go: what the journal of records has of them counts for nothing.
    package func willDelete(_ partition: TopicPartition, _ topicID: TopicID, below offset: Offset) throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            guard let row = table.withLock({ $0.row(partition, topicID) }) else { return }
            let marks = row.marks.raised(to: LogMarks(startOffset: offset))
            if marks != row.marks {
                try write([.init(partition: partition, topicID: topicID, marks: marks, cut: row.cutAt)], &journal)
            }
        }
    }

    /// The log has older records again.
    ///
    /// - Parameter recoveryPoint: after those records. The journal may still have them, at their positions in the evicted segments.
    func lowerStart(_ partition: TopicPartition, _ topicID: TopicID, to offset: Offset, recoveryPoint: Offset) throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            guard let row = table.withLock({ $0.row(partition, topicID) }) else { return }
            var marks = row.marks.raised(to: LogMarks(recoveryPoint: recoveryPoint))
            marks.startOffset = offset
            try write([.init(partition: partition, topicID: topicID, marks: marks, cut: row.cutAt)], &journal)
            // A start that was seen earlier must not be noted now.
            table.withLock { table in
                table.cuts += 1
                table.rows[partition]?.cut = table.cuts
            }
        }
    }

    /// While set, `close` lowers no high watermark: one above its log's end shows a loss that the controller may not know of.
    package func keepHighWatermarks(_ keeps: Bool) { table.withLock { $0.keepsHighWatermarks = keeps } }

    /// The end in order: Kafka's files say how it is, and the journal goes. Nothing is written afterwards.
    ///
    /// - Parameter logs: those that were closed. Of others stays what was known: without its recovery point the next start would take
    ///   damage to what was synced for the end of a torn write, and cut it.
    package func close(
        _ logs: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)]
    ) throws(DiskError) {
        try journal.withLock { journal throws(DiskError) in
            journal.isClosed = true
            let hasTruncations = table.withLock { $0.rows.values.contains { $0.cutAt != nil } }
            let closed = Set(logs.map(\.partition))
            // Kafka's files have no topic ids, and the row of a log that was not open may be a deleted topic's.
            let needsTopicIDs = table.withLock { $0.rows.contains { $1.topicID != .zero && !closed.contains($0) } }
            let marks = table.withLock { table in
                for log in logs {
                    let kept = table.keepsHighWatermarks ? table.row(log.partition, log.topicID)?.marks.highWatermark : nil
                    table.rows[log.partition] = Row(topicID: log.topicID, marks: log.marks.raised(to: LogMarks(highWatermark: kept)))
                }
                return table.rows.mapValues(\.marks)
            }
            for (index, kind) in CheckpointKind.allCases.enumerated() {
                let bytes = CheckpointText.encode(marks.compactMapValues { $0[kind] }, kind)
                if Self.checksum(bytes) != checksums[index] { try disk.replaceWhole(kind.fileName, bytes, directory: "") }
            }
            try MarkerFile.expectsCheckpoints.clear(on: disk)
            // Until `markClean`, the next start replays the record journal, and only this file says which entries were truncated.
            if hasTruncations || needsTopicIDs { return }
            // Should the name come back, Kafka's files are not as they were when it was begun.
            try disk.remove(CheckpointJournal.fileName)
        }
    }

    // MARK: - The file

    private func write(_ rows: [CheckpointJournal.Row], _ journal: inout File) throws(DiskError) {
        if rows.isEmpty { return }
        let old = exchange(rows)
        do throws(DiskError) {
            if journal.file == nil || journal.end > 2 * journal.firstBytes + Self.growthBytes {
                do throws(DiskError) { return try writeAnew(&journal) } catch {
                    guard error.isResourceShortage, journal.file != nil else { throw error }
                }
            }
            try append(CheckpointJournal.frame(rows), &journal)
        } catch {
            _ = exchange(old)
            throw error
        }
    }

    /// Puts rows into the table, for logs that are still there.
    /// - Returns: those that were there before.
    private func exchange(_ rows: [CheckpointJournal.Row]) -> [CheckpointJournal.Row] {
        table.withLock { table in
            rows.compactMap { new in
                guard let old = table.row(new.partition, new.topicID) else { return nil }
                table.rows[new.partition]!.marks = new.marks
                table.rows[new.partition]!.cutAt = new.cut
                return .init(partition: new.partition, topicID: new.topicID, marks: old.marks, cut: old.cutAt)
            }
        }
    }

    private func append(_ frame: [UInt8], _ journal: inout File) throws(DiskError) {
        guard let file = journal.file else { invariantFailed("there is no journal to append to") }
        let end = journal.end + Int64(frame.count)
        let bytes = end <= journal.filledUpTo ? frame : try filled(frame)
        try disk.writeBytes(bytes, to: file, at: journal.end)
        journal.filledUpTo = max(journal.filledUpTo, journal.end + Int64(bytes.count))
        try disk.sync(.file(file))
        journal.end = end
    }

    private func filled(_ frame: [UInt8]) throws(DiskError) -> [UInt8] {
        try disk.space().available < Self.fillsAbove ? frame : frame + Self.zeros
    }

    /// Writes the journal whole, in the place of the old one.
    private func writeAnew(_ journal: inout File) throws(DiskError) {
        let rows = table.withLock { table in
            table.rows.filter { $0.value.marks != LogMarks() || $0.value.cutAt != nil }.map {
                CheckpointJournal.Row(partition: $0.key, topicID: $0.value.topicID, marks: $0.value.marks, cut: $0.value.cutAt)
            }
        }
        let frame = CheckpointJournal.frame(rows.sorted { $0.partition < $1.partition }, checksums: checksums)
        let temporary = CheckpointJournal.fileName + ".tmp"
        let bytes = try filled(frame)
        let file = try disk.writeWhole(temporary, bytes)
        do throws(DiskError) {
            try disk.sync(.file(file))
            try disk.rename(temporary, to: CheckpointJournal.fileName)
            try disk.sync(.directory(""))
        } catch {
            disk.close(file)
            throw error
        }
        let end = Int64(frame.count)
        journal = File(file: file, end: end, filledUpTo: Int64(bytes.count), firstBytes: end)
        table.withLock { $0.hasOnlyPast = false }
        if !disk.exists(MarkerFile.expectsCheckpoints.name) { try MarkerFile.expectsCheckpoints.setIfPossible(on: disk) }
    }
}
