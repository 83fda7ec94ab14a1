import Client
import Vocabulary

/// What a consumer owes its application in one partition. It knows only the log and the application's calls.
final class ConsumerLedger {
    struct Record {
        let id: Int64
        let offset: Int64
        let leaderEpoch: Int32
        let serial: Int
    }

    let log: ModelLog
    /// Returned, and neither processed nor given up.
    private(set) var pending: [Record] = []
    /// Where a successful commit must leave the group's offset.
    private(set) var promise: ClosedRange<Int64>? { didSet { promiseCount += 1 } }
    private(set) var promiseCount: Int = 0
    private(set) var violation: String?
    /// Neither processed nor sought past.
    private var unprocessed: Set<Int64> = []
    /// A seek has asked for these, even if they were processed.
    private var requested: Set<Int64> = []
    /// Of the next record, unless something has happened that may repeat records.
    private var nextOffsets: ClosedRange<Int64>?
    /// A seek to an offset also passes records that are written before that offset later.
    private var highestSought: Int64 = 0
    private var hasOtherReader: Bool = false
    private var hasWarned: Bool = false
    private var awaitsEnd: Bool = false

    init(_ log: ModelLog) { self.log = log }

    var owed: [Int64] { log.ids().filter { unprocessed.contains($0) || requested.contains($0) } }

    private var passesSeek: Bool { log.ids(before: log.resumeOffset).contains(where: requested.contains) }
    var isExhausted: Bool { !unprocessed.contains(log.nextID - 1) || pending.last?.id == log.nextID - 1 }

    func produce(_ count: Int) {
        for _ in 0..<count {
            if !awaitsEnd, log.end >= highestSought { unprocessed.insert(log.nextID) }
            log.append()
        }
    }

    func didReturn(_ record: Record) {
        let skipped = owed.filter { id in id < record.id && !pending.contains { $0.id == id } }
        require(skipped.isEmpty, "a read skips the records \(skipped)")
        require(nextOffsets?.contains(record.offset) != false, "a read is out of order")
        pending.append(record)
        (nextOffsets, promise) = (
            record.offset + 1...record.offset + 1, record.offset + 1...record.offset + 1
        )
    }

    func process(through id: Int64 = .max) {
        settle(pending.map(\.id).filter { $0 <= id })
        pending.removeAll { $0.id <= id }
    }

    func discard(from id: Int64 = 0) {
        pending.removeAll { $0.id >= id }
        // A seek that relied on these records yields to another member's commit.
        if hasOtherReader { releaseSeek() }
        (nextOffsets, promise) = (nil, nil)
    }

    /// The application keeps its pending records before the target, and expects the others again.
    func seek(to start: ReadStart) {
        var target = log.start
        switch start {
        case .offset(let offset): (target, highestSought) = (offset.value, max(highestSought, offset.value))
        case .timestamp(let time): target = log.offset(ofID: time.milliseconds)
        case .end: target = log.end
        default: break
        }
        pending.removeAll { $0.offset >= target }
        let passed = log.ids(before: target)
        settle(passed.filter { id in !pending.contains { $0.id == id } })
        requested.formUnion(log.ids().dropFirst(passed.count))
        (awaitsEnd, hasWarned) = (start == .end, false)
        nextOffsets = target...(awaitsEnd ? .max : target)
        promise = nextOffsets
    }

    func didLocate() { awaitsEnd = false }
    func didWarnOfSeek() { hasWarned = true }
    func allowRepeats() { nextOffsets = nil }
    func releasePromise() { promise = nil }
    func releaseSeek() { (requested, nextOffsets) = ([], nil) }

    func processElsewhere(_ count: Int64) {
        if promise?.contains(log.committed?.offset ?? -1) == true { promise = nil }
        let end = min(log.end, log.resumeOffset + count)
        settle(log.ids(before: end))
        log.committed = ReadPosition(offset: end, leaderEpoch: log.epoch)
        hasOtherReader = true
        releaseSeek()
    }

    func checkCommitted() {
        let skipped = log.ids(before: log.resumeOffset).filter(unprocessed.contains)
        require(skipped.isEmpty, "the committed offset passes the records \(skipped)")
    }

    func checkPromise() {
        guard let promise = promise.take() else { return }
        // Only a seek moves the offset back.
        let offset = log.committed?.offset ?? -1
        require(
            promise.contains(offset) || offset > promise.upperBound && !passesSeek,
            "a commit succeeds without storing \(promise)")
    }

    func checkClose() {
        require(
            hasWarned || !passesSeek || log.resumeOffset <= promise?.upperBound ?? .max,
            "a close drops a seek silently")
    }

    func require(_ condition: Bool, _ message: @autoclosure () -> String) {
        if !condition, violation == nil { violation = message() }
    }

    private func settle(_ ids: [Int64]) {
        unprocessed.subtract(ids)
        requested.subtract(ids)
    }
}
