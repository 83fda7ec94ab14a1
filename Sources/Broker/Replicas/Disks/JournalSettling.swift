import BrokerRuntime
import CommitLog
import Journal
import Partitions
import Ports
import Synchronization
import Vocabulary

/// Makes room in a journal, before it is needed: the files of all partitions that it has records of are synced, and how far recovery may
/// trust them is written down. Then it lets go of what it had when this began.
///
///     requesting <-> syncing    some partitions at a time: the journal's own writes go on meanwhile, and the disk must not have them wait
///         |
///     noting -> done            recovery points
///
/// Runs off the loop, since a log's lock may be held by a writer; but for `syncing`, when it waits.
final class JournalSettling: Work, @unchecked Sendable {
    private enum Phase { case requesting, syncing, noting, done }

    let disk: BrokerDisk
    let journal: Journal
    /// Everything up to there may go at the end.
    let mark: Journal.Mark?
    /// The journal took nothing after this round began.
    let isLast: Bool
    private let checkpoints: Checkpoints?
    private let partitions: [Partition]
    private var phase = Phase.requesting
    /// How many partitions the present phase is through with.
    private var visited = 0
    /// Those whose syncs are under way, and where their logs ended when they were asked for.
    private var underWay: [(partition: Partition, mark: Partition.Mark)] = []
    private var cuts: UInt64 = 0
    private var marks: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)] = []
    private var syncs: [SyncRequest] = []
    private(set) var failure: DiskError?
    /// Set during a step that is followed by a pause. It fsyncs a single partition.
    private var pacedSince: Instant?

    private static let syncsAtOnce = 4
    /// The files of so many are synced with one sync of the whole disk: one by one they would take longer than the journal takes to fill.
    static let syncsSinglyMax = 1000
    private static let stepVisits = 64

    /// - Parameter partitions: what the disk's `unsettled` had, after `mark` was taken.
    init(_ disk: BrokerDisk, _ journal: Journal, mark: Journal.Mark?, _ partitions: [Partition], _ checkpoints: Checkpoints?) {
        self.disk = disk
        self.journal = journal
        self.mark = mark
        isLast = journal.isAbandoned
        self.partitions = partitions
        self.checkpoints = checkpoints
    }

    var isDone: Bool { phase == .done }

    private var isOneByOne: Bool { phase == .requesting && partitions.count <= Self.syncsSinglyMax }

    private func mayYield(at now: Instant) -> Bool {
        isOneByOne && journal.isRoundAhead(progress: Double(visited + 1) / Double(partitions.count + 1)) && disk.writeBudget.hasCommits(at: now)
    }

    func stepBegins(at now: Instant) { pacedSince = mayYield(at: now) ? now : nil }

    /// Leaves the device to the journal for three quarters of the time.
    /// - Returns: when the next step may begin, unless that is now.
    func stepEnded(at now: Instant) -> Instant? {
        guard let began = pacedSince.take(), mayYield(at: now) else { return nil }
        return now.adding(milliseconds: min(3 * (now - began) / 1_000_000, 50))
    }

    /// After a failure.
    func restart() { (phase, visited, underWay, marks, failure) = (.requesting, 0, [], [], nil) }

    func step() -> Bool {
        let next = min(visited + (pacedSince != nil ? 1 : isOneByOne ? Self.syncsAtOnce : Self.stepVisits), partitions.count)
        for partition in partitions[visited..<next] { phase == .requesting ? requestSync(of: partition) : look(at: partition) }
        visited = next
        if isOneByOne {
            phase = .syncing
            return false
        }
        if visited < partitions.count { return true }
        if phase == .requesting {
            phase = .syncing
        } else {
            writeDown()
            phase = .done
        }
        return false
    }

    func takeSyncs() -> [SyncRequest] {
        defer { syncs = [] }
        return syncs
    }

    /// Whether the syncs under way are done. If so, it is to be run again.
    func isSynced() -> Bool {
        guard phase == .syncing else { return false }
        underWay.removeAll { $0.partition.isInFiles(upTo: $0.mark) }
        guard underWay.isEmpty else { return false }
        if visited < partitions.count {
            phase = .requesting
        } else {
            (phase, visited) = (.noting, 0)
            cuts = checkpoints?.cuts ?? 0
        }
        return true
    }

    private func requestSync(of partition: Partition) {
        partition.settlingBegins()
        underWay.append((partition, partition.mark))
        do throws(DiskError) {
            if let sync = try partition.requestSync(loop: .control, checkpoint: true) { syncs.append(sync) }
        } catch {
            // The tail could not be written. `TailWriter` retries that, and then requests the fsync.
            if !error.isResourceShortage { failure = failure ?? error }
        }
    }

    private func look(at partition: Partition) {
        if let found = partition.storage.marks { marks.append((partition.id, partition.topicID, found)) }
    }

    private func writeDown() {
        do throws(DiskError) { try checkpoints?.note(marks, seenAfter: cuts) } catch {
            // For want of room recovery reads a little more.
            if !error.isResourceShortage { failure = failure ?? error }
        }
    }
}
