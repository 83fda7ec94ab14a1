package import Ports
import Synchronization
package import Vocabulary

/// The summaries of a log directory's closed logs, in the file `closed-logs`, so that a start need not open them.
///
/// The file is a cache, and is never fsynced. An entry counts only while the fingerprint of its log's files and
/// the checkpoints match it, so opening a log does not have to remove its entry.
package final class ClosedLogTable: Sendable {
    final class SharedConfig: Sendable {
        let value: LogConfig
        init(_ value: LogConfig) { self.value = value }
    }

    package struct Key: Hashable, Sendable {
        private let topicID: TopicID
        private let partition: Int32

        package init(_ topicID: TopicID, _ partition: Int32) {
            (self.topicID, self.partition) = (topicID, partition)
        }
    }

    package struct Entry: Sendable {
        fileprivate let partition: TopicPartition
        fileprivate let topicID: TopicID
        /// Nil cancels earlier entries.
        fileprivate let fingerprint: UInt64?
        fileprivate let summary: LogSummary

        fileprivate var key: Key { Key(topicID, partition.partition) }
    }

    private struct FileState {
        /// Nil if the file must be rewritten before anything is appended.
        var size: Int?
        var entryCount: Int = 0
        /// How many were current when it was last read.
        var currentCount: Int = 0
    }

    static let fileName: String = "closed-logs"
    private static let entriesPerFrame: Int = 1024
    private static let sharedConfigsMax: Int = 16

    let disk: any Disk
    let checkpoints: Checkpoints
    private let enabled: Atomic<Bool> = Atomic(false)
    private let unwritten: Mutex<[Entry]> = Mutex([])
    private let file: Mutex<FileState> = Mutex(FileState())
    private let configs: Mutex<[SharedConfig]> = Mutex([])

    package init(disk: any Disk, checkpoints: Checkpoints) {
        (self.disk, self.checkpoints) = (disk, checkpoints)
    }

    /// Whether idle logs are to be closed.
    package var isEnabled: Bool {
        get { enabled.load(ordering: .relaxed) }
        set { enabled.store(newValue, ordering: .relaxed) }
    }

    /// A config is larger than a summary, and most logs have the same.
    func share(_ config: LogConfig) -> SharedConfig {
        configs.withLock { configs in
            if let known = configs.last(where: { $0.value == config }) { return known }
            let new = SharedConfig(config)
            configs = configs.suffix(Self.sharedConfigsMax - 1) + [new]
            return new
        }
    }

    // MARK: - At the start

    /// The entries of the logs whose files are unchanged. Empty if the table cannot be read.
    package func load(inParallel: (_ count: Int, _ body: @escaping @Sendable (Int) -> Void) -> Void) -> [Key:
        Entry]
    {
        let entries = Self.latest(of: (try? read()) ?? [])
        if entries.isEmpty { return [:] }
        let changed = ChangedEntries()
        inParallel(entries.count) { [disk] index in
            if disk.fingerprint(ofDirectory: entries[index].partition.description)
                != entries[index].fingerprint
            {
                changed.keys.withLock { $0.append(entries[index].key) }
            }
        }
        var unchanged = Dictionary(uniqueKeysWithValues: entries.lazy.map { ($0.key, $0) })
        for key in changed.keys.withLock({ $0 }) where !Canary.trustsOutdatedSummary.isChosen {
            unchanged[key] = nil
        }
        return unchanged
    }

    private final class ChangedEntries: Sendable { let keys: Mutex<[Key]> = Mutex([]) }

    /// Nil if the checkpoints or the journal contradict the entry.
    package func restore(
        _ entry: Entry, start: RecoveryStart, highWatermark: Offset, config: LogConfig, now: Timestamp
    ) -> ClosedLog? {
        var summary = entry.summary
        let isCurrent =
            start.recoveryPoint ?? 0 == summary.endOffset && start.logStartOffset ?? 0 <= summary.startOffset
            && max(highWatermark, start.durableOffset ?? 0) <= summary.endOffset

        guard isCurrent || Canary.trustsOutdatedSummary.isChosen else { return nil }
        summary.limitTimes(to: now)
        return ClosedLog(summary, config: config, in: self)
    }

    // MARK: - Writing

    func record(_ partition: TopicPartition, _ topicID: TopicID, _ summary: LogSummary, fingerprint: UInt64?)
    {
        unwritten.withLock {
            $0.append(
                Entry(partition: partition, topicID: topicID, fingerprint: fingerprint, summary: summary))
        }
    }

    package var hasUnwritten: Bool { unwritten.withLock { !$0.isEmpty } }

    /// Blocks. Entries that cannot be written are dropped, and the next start opens their logs.
    package func flush() throws(DiskError) {
        try file.withLock { state throws(DiskError) in
            let entries = unwritten.withLock { exchange(&$0, with: []) }
            if entries.isEmpty { return }
            guard let size = state.size.take(),
                state.entryCount <= 2 * state.currentCount + Self.entriesPerFrame
            else {
                return state = try rewrite(adding: entries)
            }
            let (id, bytes) = (try disk.open(Self.fileName, .create), Self.encode(entries))
            defer { disk.close(id) }
            try disk.writeBytes(bytes, to: id, at: Int64(size))
            (state.size, state.entryCount) = (size + bytes.count, state.entryCount + entries.count)
        }
    }

    /// Drops a torn end, superseded entries and those of deleted logs.
    private func rewrite(adding new: [Entry]) throws(DiskError) -> FileState {
        let entries = Self.latest(of: try read() + new).filter {
            checkpoints.marks(of: $0.partition, $0.topicID).highWatermark != nil
        }
        let bytes = Self.encode(entries)
        disk.close(try disk.writeWhole(Self.fileName + ".tmp", bytes))
        try disk.rename(Self.fileName + ".tmp", to: Self.fileName)
        return FileState(size: bytes.count, entryCount: entries.count, currentCount: entries.count)
    }

    private static func latest(of entries: [Entry]) -> [Entry] {
        var seen = Set<Key>(minimumCapacity: entries.count)
        return entries.reversed().filter { seen.insert($0.key).inserted && $0.fingerprint != nil }.reversed()
    }

    // MARK: - Format

    private static func encode(_ entries: [Entry]) -> [UInt8] {
        stride(from: 0, to: entries.count, by: entriesPerFrame).flatMap { first in
            ChecksummedFile.encode { output in
                output.put(Array(entries[first...].prefix(entriesPerFrame))) { output, entry in
                    output.put(entry.partition.topic)
                    output.put(zigzag: entry.partition.partition)
                    output.put(entry.topicID)
                    output.put(entry.fingerprint) { $0.put($1) }
                    entry.summary.write(to: &output)
                }
            }
        }
    }

    private func read() throws(DiskError) -> [Entry] {
        ChecksummedFile.decodeSequence(try disk.readWhole(Self.fileName) ?? []) { input in
            try (0..<input.count(itemBytesMin: 29)).map { _ in
                try Entry(
                    partition: TopicPartition(topic: input.string(), partition: input.zigzag32()),
                    topicID: input.uuid(),
                    fingerprint: input.optional { input throws(FieldError) in try input.integer(UInt64.self)
                    }, summary: LogSummary(&input))
            }
        }.flatMap { $0 }
    }
}
