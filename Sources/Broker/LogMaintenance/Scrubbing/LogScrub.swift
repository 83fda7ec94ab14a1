import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Records
import Vocabulary

/// Reads this broker's logs through in the background, and puts back what has rotted, as other replicas have it.
///
///     reading <-> paused       a few MiB a second
///        |
///     damaged                  another replica is asked for the batch, and the next one where that does not help
final class LogScrub: Work, @unchecked Sendable {
    enum Phase: Sendable { case reading, paused, damaged, done }
    enum CopyReason { case compactedBatch, unreadable(DiskError), abortedIndex(path: String) }

    typealias Position = (partition: TopicPartition, offset: Offset)

    private(set) var phase = Phase.reading
    /// The one that is read, and what is damaged there.
    private(set) var partition: Partition?
    private(set) var damage: LogRepair.Damage?
    private var segmentEnd: Offset = 0
    /// Put back last: a disk that gives something else than was written is not written again and again.
    private var lastMended: LogRepair.Damage?
    /// Who was asked for the damaged batch.
    var asked: Set<BrokerID> = []
    private(set) var mended = 0
    /// Batches that no other replica could give, or that the disk does not let us read.
    private(set) var lost = 0
    /// Logs that only a whole new copy repairs.
    private(set) var needingCopy: [(partition: Partition, reason: CopyReason)] = []
    private(set) var failure: (disk: BrokerDisk, error: DiskError)?

    /// The next one is last.
    private var waiting: [(partition: Partition, from: Offset, isSuspect: Bool)]
    private var next: Offset = 0
    /// Fixed when the partition's turn comes, because its producers may be faster than the scan.
    private var end: Offset = 0
    private var isSuspect: Bool = false
    private var isCompacted = false
    private var aborts: AbortedIndexCheck = AbortedIndexCheck()
    private var offered: [UInt8] = []

    private let bytesAtOnce: Int
    private static let partitionsAtOnce = 256
    private static let closedLogCost = 15

    /// - Parameter bytesAtOnce: the round is to be through when the next one is due.
    init(_ partitions: [Partition], from position: Position? = nil, bytesAtOnce: Int = 4 << 20) {
        waiting = partitions.reversed().filter { $0.id >= position?.partition ?? $0.id }.map {
            ($0, $0.id == position?.partition ? position?.offset ?? 0 : 0, false)
        }
        self.bytesAtOnce = max(4 << 20, bytesAtOnce)
    }

    /// Where the scan of all logs continues. Nil if it has ended.
    var position: Position? {
        if let partition, !isSuspect { return (partition.id, next) }
        return waiting.last { !$0.isSuspect }.map { ($0.partition.id, $0.from) }
    }

    /// Somebody found records from that offset on that make no sense: they come first. Not while it runs.
    func begin(with partition: Partition, from offset: Offset) { waiting.append((partition, offset, true)) }

    func goOn() { (phase, needingCopy) = (.reading, []) }

    /// From where on another replica is to be asked: it may have deleted the batch's first records, too.
    var wantedOffset: Offset { max(damage?.offset ?? 0, partition?.reader?.startOffset ?? 0) }

    /// What another replica has in the place of the damaged batch; empty: nothing.
    func offer(_ records: [UInt8]) {
        offered = records
        phase = .reading
    }

    /// Nobody has it: what is behind it in the segment cannot be told from it.
    func giveUp() {
        lost += 1
        skipSegment()
        phase = .reading
    }

    private func skipSegment() {
        if segmentEnd <= next { return leave() }
        next = segmentEnd
        (damage, asked) = (nil, [])
    }

    func step() -> Bool {
        if damage != nil, !mend() { return false }
        var bytesLeft = bytesAtOnce
        var partitionsLeft = Self.partitionsAtOnce
        while bytesLeft > 0, partitionsLeft > 0 {
            // An opened log takes memory for minutes.
            if partition == nil, waiting.last?.partition.reader?.isClosed == true { partitionsLeft -= Self.closedLogCost }
            guard let partition = partition ?? take() else {
                phase = .done
                return false
            }
            guard let reader = partition.reader, next < min(end, partition.highWatermark) else {
                leave()
                partitionsLeft -= 1
                continue
            }
            do throws(LogError) {
                switch try reader.check(from: max(next, reader.startOffset), upTo: partition.highWatermark, maxBytes: 1 << 20, &aborts) {
                case .sound(let end, let byteCount):
                    next = max(end, next + 1)
                    bytesLeft -= byteCount
                case .corruptAbortedIndex(let path, let end):
                    if needingCopy.last?.partition !== partition { needingCopy.append((partition, .abortedIndex(path: path))) }
                    (next, bytesLeft) = (max(end, next + 1), 0)
                case .damaged(let found, _) where lastMended?.path == found.path && lastMended?.position == found.position:
                    lost += 1
                    leave()
                // Replicas compact for themselves: what another has would not fit.
                case .damaged(_, let end) where isCompacted:
                    needingCopy.append((partition, .compactedBatch))
                    lost += 1
                    segmentEnd = end
                    skipSegment()
                case .damaged(let found, let end):
                    (damage, segmentEnd) = (found, end)
                    phase = .damaged
                    return false
                }
            } catch {
                // One sector that cannot be read is no reason to give up the whole directory: its other logs serve on.
                if case .disk(let error) = error, case .io = error.reason {
                    lost += 1
                    needingCopy.append((partition, .unreadable(error)))
                }
                leave()  // Or it was cut meanwhile: the next round sees it.
            }
        }
        phase = .paused
        return false
    }

    private func take() -> Partition? {
        guard let (partition, from, isSuspect) = waiting.popLast() else { return nil }
        (self.partition, next, aborts) = (partition, from, AbortedIndexCheck())
        (end, self.isSuspect) = (partition.highWatermark, isSuspect)
        isCompacted = partition.storage.isCompacted
        return partition
    }

    private func leave() {
        partition = nil
        damage = nil
        asked = []
    }

    /// - Returns: false when another replica is to be asked.
    private func mend() -> Bool {
        guard let partition, let damage else { return true }
        let bytes = offered
        offered = []
        // All of it lies before the log's start, and is no loss; what is behind it in the segment cannot be told from it here.
        if damage.offset < partition.reader?.startOffset ?? 0, let header = try? BatchHeader(bytes.span.bytes, at: 0),
            header.baseOffset > damage.offset.value
        {
            next = segmentEnd
            self.damage = nil
            asked = []
            return true
        }
        do throws(Partition.Failure) {
            guard try partition.storage.repair(damage, with: bytes) else {
                phase = .damaged
                return false
            }
            mended += 1
            lastMended = damage
            next = damage.offset
            self.damage = nil
            asked = []
        } catch {
            if let error = error.diskError { failure = (partition.disk, error) }
            leave()
        }
        return true
    }
}
