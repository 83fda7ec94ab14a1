import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Records
import SimulatedDisk
import Vocabulary

/// The rules between replicas of partitions, looked at from time to time on the brokers' own disks.
///
/// - One leader per epoch.
/// - Below what anybody took for committed, all replicas have the same bytes, for good.
/// - Who is in sync has all of that; a follower has it on stable storage.
/// - No replica truncates committed records. The one topic with unclean elections is left to its clients.
struct PartitionChecker {
    /// A committed batch, and who showed it first.
    private struct Batch {
        let hash: Int
        let broker: Int
    }
    /// How far a replica's files were compared.
    private struct Cursor {
        /// It ends with the broker's life, and when the partition moves away.
        let partition: Partition
        var segment = ""
        var position = 0
        var offset: Offset = 0
        /// The first offset that the files skip.
        var gap: Offset?
        var highWatermark: Offset = 0
        var start: Offset = 0
    }
    private struct Replica: Hashable {
        let broker: Int
        let partition: TopicIDPartition
    }

    /// Their records may be deleted, and `RecordLedger` judges their log start offsets.
    var ledgerTopics: Set<String> = []
    /// The ledger's topics may commit records that are not fsynced.
    var cachesWrites: Bool = false
    var uncleanTopics: Set<String> = []
    private var leaders: [TopicIDPartition: [LeaderEpoch: Int]] = [:]
    private var committed: [TopicIDPartition: [Int64: Batch]] = [:]
    /// The highest high watermark that any replica knew.
    private(set) var highest: [TopicIDPartition: Offset] = [:]
    /// The highest log start offset that any replica of a ledger topic had.
    private(set) var highestStarts: [TopicIDPartition: Offset] = [:]
    private var cursors: [Replica: Cursor] = [:]
    /// The newest metadata that any broker has had.
    private(set) var newest: ClusterImage?
    /// How much was committed when each replica was last in the ISR or ELR.
    private var copies: [Replica: Offset] = [:]
    /// False while records may rot on a disk: they are compared at the end.
    private var comparesBytes: Bool

    init(comparesBytes: Bool) { self.comparesBytes = comparesBytes }

    mutating func look(at nodes: [SimulatedNode], world: World) {
        var replicas: [(node: SimulatedNode, partition: Partition)] = []
        for node in nodes {
            guard let topology = node.topology else { continue }
            if topology.image.lastOffset > newest?.lastOffset ?? -1 { newest = topology.image }
            replicas += partitions(of: topology).map { (node, $0) }
            if node.committedRecordsTruncated > 0, !node.mayTruncateCommitted {
                world.fail("committed records are not truncated", "broker \(node.number) truncated \(node.committedRecordsTruncated)")
            }
        }
        for (node, partition) in replicas { look(at: partition, on: node, world) }
        for (node, partition) in replicas where isInSync(partition, on: node) {
            let isCached = cachesWrites && ledgerTopics.contains(partition.id.topic)
            let end = isCached ? partition.logEnd : partition.position()?.durable ?? partition.logEnd
            guard let committed = highest[partition.key], end < committed else { continue }
            // The replicas of a restored partition begin empty.
            if committed <= newest?.remote[partition.key].map({ max($0.restoredEnd, $0.manifest == nil && end == 0 ? $0.start : 0) }) ?? 0 { continue }
            world.fail(
                "in-sync replicas have every committed record",
                "\(partition.id) ends at \(partition.logEnd) (durably at \(end)) on broker \(node.number), and \(committed) was committed")
        }
        for (key, committed) in highest {
            guard let state = newest?.partitions[key] else { continue }
            for id in state.isr + state.eligibleLeaders { copies[Replica(broker: Int(id.value), partition: key)] = committed }
        }
    }

    func isInSync(_ partition: Partition, on node: SimulatedNode) -> Bool {
        !node.mayLackRecords && newest?.partitions[partition.key]?.isr.contains(node.id) == true
    }

    /// Describes the in-sync replicas that do not know their partition's high watermark.
    func staleHighWatermarks(on nodes: [SimulatedNode]) -> [String] {
        nodes.flatMap { node in
            (node.topology.map(partitions(of:)) ?? []).compactMap { partition -> String? in
                guard isInSync(partition, on: node), let known = highest[partition.key], partition.highWatermark < known else { return nil }
                return "\(partition.id) has high watermark \(partition.highWatermark) instead of \(known) on \(partition.isLed ? "leader" : "follower") \(node.number), log end \(partition.logEnd)"
            }
        }
    }

    func holdsOnlyCopy(_ node: SimulatedNode) -> Bool {
        highest.contains { key, committed in
            guard let state = newest?.partitions[key], state.replicas.contains(node.id) else { return false }
            return !state.replicas.contains { $0 != node.id && copies[Replica(broker: Int($0.value), partition: key)] ?? 0 >= committed }
        }
    }

    mutating func forgetCopies(on node: SimulatedNode) { copies = copies.filter { $0.key.broker != node.number } }

    /// Compares all files again, since they may have changed, and requires that in-sync replicas skip no offset.
    mutating func verifyLogs(of nodes: [SimulatedNode], world: World) {
        cursors = [:]
        comparesBytes = true
        look(at: nodes, world: world)
        for node in nodes {
            for partition in node.topology.map(partitions(of:)) ?? [] where isInSync(partition, on: node) {
                guard let gap = cursors[Replica(broker: node.number, partition: partition.key)]?.gap else { continue }
                world.fail("an in-sync replica has no gaps", "\(partition.id) lacks offset \(gap) on broker \(node.number)")
            }
        }
    }

    /// Nothing goes wrong any more: leaders know again of all that was ever committed.
    func checkLeaders(_ nodes: [SimulatedNode], world: World) {
        for node in nodes {
            guard let topology = node.topology else { continue }
            for partition in partitions(of: topology) where partition.isLed {
                guard let known = highest[partition.key], partition.highWatermark < known else { continue }
                world.fail(
                    "the leader's high watermark never decreases",
                    "\(partition.id) is committed up to \(partition.highWatermark) on its leader \(node.number), and was up to \(known)")
            }
        }
    }

    private func partitions(of topology: Topology) -> [Partition] {
        topology.byID.values.flatMap { $0.partitions.compactMap { $0 } }
            .filter { $0.offlineReason == nil && !uncleanTopics.contains($0.id.topic) }.sorted { $0.key < $1.key }
    }

    private mutating func look(at partition: Partition, on node: SimulatedNode, _ world: World) {
        let key = partition.key
        if partition.isLed {
            let epoch = partition.leaderEpoch
            let other = leaders[key, default: [:]].updateValue(node.number, forKey: epoch)
            if let other, other != node.number {
                world.fail("one leader per epoch", "brokers \(other) and \(node.number) lead \(partition.id) in epoch \(epoch)")
            }
        }
        let known = partition.highWatermark
        highest[key] = max(highest[key] ?? 0, known)
        if ledgerTopics.contains(partition.id.topic) { highestStarts[key] = max(highestStarts[key] ?? 0, partition.tier.logStart) }
        var cursor = cursors[Replica(broker: node.number, partition: key)] ?? Cursor(partition: partition)
        if cursor.partition !== partition { cursor = Cursor(partition: partition) }
        let isCompacted = node.topology?.topic(id: partition.topicID)?.config.log.cleanupCompact ?? false
        let start = partition.reader?.startOffset ?? cursor.start
        if partition.logEnd < cursor.highWatermark, isCompacted || start < cursor.start, !isInSync(partition, on: node) {
            // A replica copies its log again if it was away too long, or has evicted records that only its leader has now.
            cursor = Cursor(partition: partition)
            copies[Replica(broker: node.number, partition: key)] = nil
        } else if partition.logEnd < cursor.highWatermark {
            world.fail(
                "committed entries are never lost",
                "\(partition.id) was truncated to \(partition.logEnd) on broker \(node.number), and was committed up to \(cursor.highWatermark)")
        }
        (cursor.highWatermark, cursor.start) = (known, start)
        // Replicas compact for themselves, each when it is worth it.
        if comparesBytes, !isCompacted, cursor.offset < known { compare(partition, on: node, upTo: known, &cursor, world) }
        cursors[Replica(broker: node.number, partition: key)] = cursor
    }

    private mutating func compare(
        _ partition: Partition, on node: SimulatedNode, upTo end: Offset, _ cursor: inout Cursor, _ world: World
    ) {
        guard let disk = partition.disk.disk as? SimulatedDisk else { invariantFailed("\(partition.id) is not on a simulated disk") }
        let segments = disk.paths(in: "\(partition.id)").filter { $0.hasSuffix(".log") && $0 >= cursor.segment }
        // Of the topics that are compared, only these have their records deleted.
        let deletedEnd = ledgerTopics.contains(partition.id.topic) || partition.tier.isTiered || partition.tier.log != nil ? partition.reader?.startOffset.value ?? 0 : 0
        // A former leader need not truncate an uncommitted tail that its own or the metadata's log start has passed: no client can read it.
        let trimmedEnd = max(deletedEnd, partition.tier.log?.start.value ?? 0)
        for segment in segments {
            if segment != cursor.segment { (cursor.segment, cursor.position) = (segment, 0) }
            guard let bytes = disk.bytes(of: segment) else { return }
            while let header = try? BatchHeader(bytes.span.bytes, at: cursor.position), header.nextOffset <= end.value,
                cursor.position + header.sizeInBytes <= bytes.count
            {
                var hasher = Hasher()
                bytes[cursor.position..<cursor.position + header.sizeInBytes].withUnsafeBytes { hasher.combine(bytes: $0) }
                if header.nextOffset > trimmedEnd {
                    note(Batch(hash: hasher.finalize(), broker: node.number), at: header.baseOffset, of: partition, world)
                }
                if header.baseOffset > max(cursor.offset.value, deletedEnd) { cursor.gap = cursor.gap ?? cursor.offset }
                cursor.position += header.sizeInBytes
                cursor.offset = Offset(header.nextOffset)
            }
            if cursor.offset >= end { return }
        }
    }

    private mutating func note(_ batch: Batch, at offset: Int64, of partition: Partition, _ world: World) {
        guard let known = committed[partition.key, default: [:]][offset] else {
            committed[partition.key, default: [:]][offset] = batch
            return
        }
        if known.hash != batch.hash {
            world.fail(
                "replicas are equal below the high watermark",
                "\(partition.id) has one batch at \(offset) on broker \(known.broker), and another on \(batch.broker)")
        }
    }
}
