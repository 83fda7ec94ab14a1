import Client
import Vocabulary

/// How far one assignment of a partition was returned, processed and committed.
final class PartitionProgress {
    let place: TopicPartition
    /// Each move takes a new serial, so that a commit from before it can be told apart.
    private(set) var serials: ClosedRange<Int>
    /// It returns no more records.
    var isRevoked: Bool = false
    /// The next commit includes it even if its offset is the same.
    var needsRenewal: Bool = false
    /// Where reading begins while `next` is unknown.
    private(set) var start: ReadStart
    /// Set while the group's offset is needed. It changes when an earlier lookup becomes useless.
    private(set) var lookup: Int?
    /// The application has chosen the position, and no fetch has confirmed it.
    private(set) var isSought: Bool = false
    /// The last confirmed position, while `isSought`.
    private var beforeSeek: Checkpoint?
    private var next: ReadPosition?
    private var firstUnprocessed: ReadPosition?
    /// Under which `firstUnprocessed` was returned.
    private var heldSerial: Int = 0
    private var firstUncommitted: ReadPosition?
    private(set) var committed: Int64?
    /// The first uncommitted record and the group's offset when the partition was lost, until that is reported.
    private var loss: (position: ReadPosition, committed: Int64?)?
    private var rebasesLossAtLookup: Bool = false
    /// Records from here on must be returned again, wherever the seek that is being looked up leads.
    private var seekLimit: ReadPosition?
    /// Of the records that were returned under earlier serials, and not committed since.
    private var endBeforeMove: Int64 = 0
    private var uncommittedSinceMove: ReadPosition?
    private var committedSerial: Int = .min
    /// Of the application's last seek.
    private var seekSerial: Int = .min
    /// The group may have stored one of these offsets without confirming it.
    private var unconfirmedCommits: ClosedRange<Int64>?
    /// A seek has come during the lookup, which then only learns the committed offset.
    private var overridesLookup: Bool = false
    private var lowestReturned: Int64 = .max
    private var hasAdvanced: Bool = false
    private var lookupCount: Int = 0

    init(_ place: TopicPartition, serial: Int, start: ReadStart) {
        (self.place, serials, self.start) = (place, serial...serial, start)
    }

    var serial: Int { serials.upperBound }
    /// Of the next record to return.
    var position: ReadPosition? { lookup == nil ? next : nil }
    var processed: ReadPosition? {
        firstUnprocessed?.offset ?? .max < position?.offset ?? .max ? firstUnprocessed : position
    }
    var isHeld: Bool { firstUnprocessed != nil }
    var hasUncommitted: Bool { firstUncommitted != nil }
    /// The application has chosen another position since it got the held records.
    var hasSeekSinceHeld: Bool { seekSerial > heldSerial }
    var hasLoss: Bool { loss != nil }
    var hasUncommittedSeek: Bool { seekSerial > committedSerial }

    func includesSeek(_ checkpoint: Checkpoint?) -> Bool {
        checkpoint.map { $0.serial >= seekSerial } ?? false
    }

    // MARK: - Reading

    /// - Returns: whether reading continues at an earlier position instead.
    @discardableResult
    func didLocate(at position: ReadPosition) -> Bool {
        guard next == nil else { return false }
        (next, isSought) = (position, false)
        goBack(to: seekLimit.take())
        return next != position
    }

    /// - Parameter leaderEpoch: of a leader that had the log up to the position, or -1.
    func didFetch(leaderEpoch: Int32 = -1) {
        isSought = false
        if next?.leaderEpoch == -1 { next?.leaderEpoch = leaderEpoch }
    }

    /// A seek back stays in the log that was read, so it keeps the epoch that reveals a truncation. -1 otherwise.
    func leaderEpoch(at start: ReadStart) -> Int32 {
        guard hasAdvanced, let next, case .offset(let offset) = start else { return -1 }
        return offset.value <= next.offset ? next.leaderEpoch : -1
    }

    func didProcess() { firstUnprocessed = nil }

    /// All returned records before the checkpoint must be processed, including those returned since a move.
    func didProcess(before checkpoint: Checkpoint) {
        guard serials.contains(checkpoint.serial),
            firstUnprocessed?.offset ?? .max < checkpoint.position.offset
        else { return }
        (firstUnprocessed, heldSerial) = (checkpoint.position, max(heldSerial, checkpoint.serial))
    }

    func advance(to position: ReadPosition, returnsRecords: Bool) {
        if returnsRecords, let next {
            invariant(position.offset > next.offset, "\(place) has returned records before its position")
            if firstUnprocessed?.offset ?? .max > next.offset {
                (firstUnprocessed, heldSerial) = (next, serial)
            }
            uncommittedSinceMove = uncommittedSinceMove ?? next
            if next.offset < lowestReturned { lowestReturned = next.offset }
            if firstUncommitted?.offset ?? .max > next.offset { firstUncommitted = next }
        }
        (next, hasAdvanced) = (position, true)
    }

    /// The records before the new position stay unprocessed or uncommitted.
    func move(to start: ReadStart, isSought: Bool, leaderEpoch: Int32, serial: Int) {
        if !self.isSought { beforeSeek = position.map { Checkpoint($0, serial: self.serial) } }
        if hasUncommitted, !self.isSought { endBeforeMove = max(endBeforeMove, next?.offset ?? 0) }
        (self.start, next, seekLimit, overridesLookup) = (start, nil, nil, lookup != nil)
        (serials, uncommittedSinceMove) = (serials.lowerBound...serial, nil)
        if case .offset(let offset) = start {
            didLocate(at: ReadPosition(offset: offset.value, leaderEpoch: leaderEpoch))
            if !isSought, firstUncommitted?.offset ?? .min > offset.value { firstUncommitted = next }
        }
        self.isSought = isSought
        if isSought { seekSerial = serial }
    }

    func returnUnprocessed() { goBack(to: firstUnprocessed.take()) }

    func returnUncommitted() {
        goBack(to: firstUncommitted.take())
        (firstUnprocessed, uncommittedSinceMove) = (nil, nil)
    }

    func noteLoss() { loss = loss ?? firstUncommitted.map { ($0, committed) } }
    func forgetLoss() { loss = nil }

    /// A seek that starts a new assignment does not yield to the commits from before that assignment.
    func rebaseLoss() {
        rebasesLossAtLookup = lookup != nil
        guard lookup == nil, let committed, let old = loss, old.committed != committed else { return }
        loss = (ReadPosition(offset: committed), committed)
    }

    /// Goes back to the lost records. A lookup must follow, because another member may have committed them.
    func returnLost() {
        guard let loss = loss.take() else { return }
        goBack(to: loss.position)
        committed = loss.committed
    }

    /// A seek that may lead further back stays.
    private func goBack(to position: ReadPosition?) {
        guard let position else { return }
        if next == nil, start != .beginning, position.offset < seekLimit?.offset ?? .max {
            seekLimit = position
        }
        guard next.map({ position.offset <= $0.offset }) ?? (start == .end) else { return }
        (next, isSought) = (position, false)
    }

    // MARK: - Committing

    /// Continues an earlier assignment, unless the lookup shows that someone has committed since.
    func resume(_ former: PartitionProgress, keepsProcessed: Bool) {
        // A handler that is still running can throw, whatever seek comes first.
        (firstUnprocessed, heldSerial) = (former.firstUnprocessed, serial)
        if keepsProcessed { former.returnUnprocessed() } else { former.returnUncommitted() }
        (next, committed, hasAdvanced) = (former.next, former.committed, former.hasAdvanced)
        (loss, lowestReturned) = (former.loss, former.lowestReturned)
        unconfirmedCommits = former.unconfirmedCommits
        overridesLookup = former.lookup != nil && former.overridesLookup
        if former.hasUncommittedSeek { seekSerial = serial }
        if former.isSought { (start, isSought, seekLimit) = (former.start, true, former.seekLimit) }
    }

    func requireLookup() {
        (lookupCount, overridesLookup) = (lookupCount + 1, false)
        lookup = serial << 24 &+ lookupCount
    }

    func didLookUp(_ stored: ReadPosition?) {
        if let stored {
            let isOwn =
                stored.offset == committed
                || hasUncommittedSeek && unconfirmedCommits?.contains(stored.offset) == true
            if !overridesLookup, !isOwn || next == nil && !isSought {
                (next, isSought, seekSerial) = (stored, false, .min)
            }
            if !isOwn, isHeld { firstUnprocessed = stored }
        }
        unconfirmedCommits = nil
        (committed, lookup) = (stored?.offset, nil)
        if rebasesLossAtLookup { rebaseLoss() }
    }

    /// Nil if there is nothing new to commit.
    func checkpoint(includesUnprocessed: Bool, includesStart: Bool) -> Checkpoint? {
        // A position can also leave the group's offset because the records there were deleted.
        guard lookup == nil, let position = includesUnprocessed ? position : processed,
            hasAdvanced || includesStart || (committed ?? position.offset) != position.offset
        else { return nil }
        var checkpoint = Checkpoint(position, serial: position == next ? serial : heldSerial)
        if isSought, !includesUnprocessed {
            // The seek may lead out of the log, so only the records that were processed before it count.
            guard let beforeSeek, next != nil else { return nil }
            if beforeSeek.position.offset < position.offset { checkpoint = beforeSeek }
            // The group goes back only to records that are known to exist.
            if checkpoint.position.offset < min(committed ?? 0, lowestReturned) { return nil }
        }
        let isDue =
            checkpoint.position.offset != committed || needsRenewal
            || hasUncommittedSeek && checkpoint.serial >= seekSerial
        return isDue || hasUncommitted && (!isHeld || includesUnprocessed) ? checkpoint : nil
    }

    /// Tasks may commit their records in any order.
    func isSuperseded(_ checkpoint: Checkpoint) -> Bool {
        (checkpoint.serial, checkpoint.position.offset) < (committedSerial, committed ?? 0)
    }

    func willCommit(_ offset: Int64) {
        let range = unconfirmedCommits ?? offset...offset
        (unconfirmedCommits, needsRenewal) = (
            min(range.lowerBound, offset)...max(range.upperBound, offset), true
        )
    }

    func didCommit(_ checkpoint: Checkpoint) {
        let position = checkpoint.position
        unconfirmedCommits = nil
        (committed, committedSerial, needsRenewal, loss) = (position.offset, checkpoint.serial, false, nil)
        if checkpoint.serial >= heldSerial, firstUnprocessed?.offset ?? .max < position.offset {
            (firstUnprocessed, heldSerial) = (position, checkpoint.serial)
        }
        guard checkpoint.serial == serial else {
            let isPartial = position.offset < min(endBeforeMove, uncommittedSinceMove?.offset ?? .max)
            return firstUncommitted = isPartial ? position : uncommittedSinceMove
        }
        endBeforeMove = 0
        guard let next else { return }
        let first = position.offset < next.offset ? position : nil
        (firstUncommitted, uncommittedSinceMove) = (first, first)
    }
}
