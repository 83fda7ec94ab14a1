import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Records
import Vocabulary

/// Batches of idempotent producers that were refused, and may be sent again.
///
/// Their producers have up to five under way. What comes behind a refused one may find nothing in its way any more: a new partition would begin
/// with the second batch, and librdkafka take the first for written. Or the log would tell of a gap, and librdkafka send anew, under another
/// epoch, what was written after all. So the log is told (`AppendItem.isBehindRefused`), and takes only what is next.
struct RefusedBatches {
    /// One producer's batches for one partition.
    struct Place: Hashable {
        enum TopicKey: Hashable {
            case name(ExactText)
            case id(TopicID)
        }

        let topic: TopicKey
        let partition: Int32
        let producerID: Int64
        let epoch: Int16
    }

    /// A request among those of its connection.
    struct RequestNumber {
        let connection: UInt64
        let number: UInt64

        /// Who has a new connection has begun anew.
        func isAfter(_ other: RequestNumber) -> Bool { connection != other.connection || number > other.number }
        func isBefore(_ other: RequestNumber) -> Bool { connection == other.connection && number < other.number }
    }

    struct SentBatch {
        let place: Place
        let sequence: Int32
        let request: RequestNumber
        /// The request's own timeout.
        let timeoutMs: Int32
    }

    private struct Last {
        var sequence: Int32
        var request: RequestNumber
        /// So many more may come behind it. After those its producer has given it up.
        var behind = 5
        let until: Instant
        /// It was not refused, but sent to that broker, which has not answered.
        var isAt: BrokerID?
        /// The first rejected batch that this one follows. A read's batches are validated before any is appended, so those
        /// between the two are still to be checked.
        var first: (sequence: Int32, request: RequestNumber)?
    }

    /// Two generations: anybody can invent producers.
    private var recent = [Place: Last]()
    private var older = [Place: Last]()
    private static let countMax = 10_000
    /// The next batch may be held behind the connection's other requests until they time out. This margin covers
    /// forwarding and the network.
    private static let marginMs: Int64 = 20_000
    private static let timeoutMsMax: Int32 = 900_000
    /// When the last one ends.
    private(set) var end: Instant?

    /// The errors after which a producer may send the batch again: as it is, in parts if it is too large, or, from a full disk (a policy
    /// violation), in another epoch.
    private static func comesAgain(_ code: ErrorCode) -> Bool {
        switch code {
        case .notLeaderOrFollower, .requestTimedOut, .unknownTopicOrPartition, .unknownTopicId, .notEnoughReplicas, .kafkaStorageError,
            .corruptMessage, .policyViolation, .messageTooLarge, .recordListTooLarge:
            true
        default: false
        }
    }

    mutating func refused(_ code: ErrorCode, _ batch: SentBatch, now: Instant) {
        if Self.comesAgain(code) { note(batch, now, isAt: nil) }
    }

    /// It goes to another broker. This one may lead before that has answered, or a third.
    mutating func sent(_ batch: SentBatch, to leader: BrokerID, now: Instant) { note(batch, now, isAt: leader) }

    /// The other broker has taken it.
    mutating func taken(_ batch: SentBatch) {
        if let last = self[batch.place], last.isAt != nil, last.sequence == batch.sequence { forget(batch.place) }
    }

    private mutating func note(_ batch: SentBatch, _ now: Instant, isAt leader: BrokerID?) {
        // An old answer comes too late where that batch, or one before it, was sent again meanwhile.
        if let last = self[batch.place], batch.request.isBefore(last.request), !Self.follows(last.sequence, batch.sequence) { return }
        var first: (sequence: Int32, request: RequestNumber)?
        if let last = self[batch.place], last.request.isBefore(batch.request), Self.follows(batch.sequence, last.sequence) {
            first = last.first ?? (last.isAt == nil ? (last.sequence, last.request) : nil)
        }
        if recent.count >= Self.countMax { (recent, older) = ([:], recent) }
        let until = now.adding(milliseconds: Int64(min(max(0, batch.timeoutMs), Self.timeoutMsMax)) + Self.marginMs)
        recent[batch.place] = Last(sequence: batch.sequence, request: batch.request, until: until, isAt: leader, first: first)
        end = max(end ?? until, until)
    }

    /// Usually so: then nothing has to be looked up.
    mutating func isEmpty(now: Instant) -> Bool {
        if recent.isEmpty, older.isEmpty { return true }
        if let end, now >= end { (recent, older) = ([:], [:]) }
        return recent.isEmpty && older.isEmpty
    }

    /// Whether a batch was sent behind one that was refused, or that is at another broker than it goes to itself. If not, its producer has begun
    /// to send again.
    mutating func isBehind(_ batch: SentBatch, goingTo leader: BrokerID? = nil, now: Instant) -> Bool {
        guard var last = self[batch.place] else { return false }
        guard batch.request.isAfter(last.request) else {
            guard let first = last.first, batch.request.isBefore(last.request) else { return false }
            return first.request.isBefore(batch.request) && Self.follows(batch.sequence, first.sequence)
        }
        if let broker = last.isAt, broker == leader { return false }
        guard Self.follows(batch.sequence, last.sequence), last.behind > 0, now < last.until else {
            forget(batch.place)
            return false
        }
        (last.sequence, last.request, last.behind, last.isAt) = (batch.sequence, batch.request, last.behind - 1, nil)
        recent[batch.place] = last
        return true
    }

    /// Sequence numbers begin at 0 again behind the largest.
    private static func follows(_ sequence: Int32, _ earlier: Int32) -> Bool { (1..<1 << 30).contains((sequence &- earlier) & .max) }

    private subscript(place: Place) -> Last? { recent[place] ?? older[place] }

    private mutating func forget(_ place: Place) { (recent[place], older[place]) = (nil, nil) }
}

extension PendingProduce {
    /// Nil for batches without a sequence number.
    func sent(_ result: Int) -> RefusedBatches.SentBatch? {
        guard let batch = results[result].sequence else { return nil }
        let topic = topics[results[result].topic]
        if version < 13, topic.name.utf8.count > TopicName.lengthMax { return nil }
        let place = RefusedBatches.Place(
            topic: version < 13 ? .name(topic.name.exact) : .id(topic.id), partition: results[result].index, producerID: batch.producerID,
            epoch: batch.producerEpoch)
        return RefusedBatches.SentBatch(
            place: place, sequence: batch.baseSequence, request: .init(connection: connection.id, number: sequence),
            timeoutMs: timeoutMs)
    }
}
