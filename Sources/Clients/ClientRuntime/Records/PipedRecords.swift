import Client
import ClientSessions
import Vocabulary

/// A group member's printed records that may still be in the pipe. They are lost if the pipe's reader exits, so they
/// count as processed only once it has taken them.
///
/// The session confirms all returned records at once, which needs an empty pipe. If the reader does not empty it
/// within `roundMs`, printing pauses until it has, and the records that it takes meanwhile are committed explicitly.
final class PipedRecords {
    private struct Entry {
        let place: TopicPartition
        let checkpoint: Checkpoint
        /// The position in the output after the record's last byte.
        let end: Int
    }

    private static let roundMs: Int64 = 1000
    private static let pollMsMax: Int64 = 50

    private var entries: [Entry] = []
    /// Of the first entry that has not left the pipe.
    private var index: Int = 0
    private var uncommitted: Checkpoints = [:]
    private var isCommitting: Bool = false
    private var takenBytes: Int = 0
    private var nextCommit: Instant = .distantFuture
    private var pausesAt: Instant = .distantFuture
    /// When the reader last took something, or had nothing to take.
    private(set) var movedAt: Instant = now()

    var unreadCount: Int { entries.count - index }
    var pausesPrinting: Bool { now() >= pausesAt }

    /// No event tells a writer that its pipe is empty.
    var nextPoll: Instant {
        guard unreadCount > 0 else { return .distantFuture }
        let time: Instant = now()
        return time.adding(milliseconds: min(Self.pollMsMax, 1 + time.milliseconds(since: movedAt) / 4))
    }

    func add(_ record: FetchedChunk.Record, of place: TopicPartition, serial: Int, endingAt end: Int) {
        if pausesAt == .distantFuture {
            movedAt = now()
            pausesAt = movedAt.adding(milliseconds: Self.roundMs)
            nextCommit = pausesAt
        }
        let next: ReadPosition = ReadPosition(
            offset: record.offset.value + 1, leaderEpoch: record.leaderEpoch)
        entries.append(Entry(place: place, checkpoint: Checkpoint(next, serial: serial), end: end))
    }

    /// - Parameter taken: how many bytes of the output the reader has taken in all.
    func advance(to taken: Int, _ session: ConsumerSession) {
        if taken > takenBytes {
            takenBytes = taken
            movedAt = now()
            session.endWait(at: movedAt)
        }
        guard let last = entries.last, last.end > taken else {
            entries.removeAll(keepingCapacity: true)
            index = 0
            uncommitted = [:]
            pausesAt = .distantFuture
            return session.partitions.confirm()
        }
        while entries[index].end <= taken {
            let entry: Entry = entries[index]
            index += 1
            if entries[index].end > taken || entries[index].place != entry.place {
                uncommitted[entry.place] = entry.checkpoint
            }
        }
        if index > entries.count / 2 { entries.removeFirst(exchange(&index, with: 0)) }
        if now() >= nextCommit, !isCommitting { commitTaken(session) }
    }

    /// A failed commit only repeats records. The session reports an unavailable coordinator.
    func commitTaken(_ session: ConsumerSession) {
        nextCommit = now().adding(milliseconds: Self.roundMs)
        isCommitting = true
        session.commit(exchange(&uncommitted, with: [:]), at: now()) { [self] _ in isCommitting = false }
    }
}
