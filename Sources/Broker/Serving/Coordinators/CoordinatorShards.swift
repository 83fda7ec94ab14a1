import Coordinators
import Groups
import Loops
import Metadata
import Partitions
import Transactions
import Vocabulary
import Wire

/// A partition of a coordinators' topic that this broker leads, and what is coordinated by it.
///
///     loading -> active          then gone, as soon as the partition is led elsewhere
final class CoordinatorShard {
    enum Kind: Int, CaseIterable {
        case groups, transactions

        var topic: String { self == .groups ? TopicName.consumerOffsets : TopicName.transactionState }
    }

    struct Key: Hashable, Comparable {
        let kind: Kind
        let partition: Int32

        static func < (a: Key, b: Key) -> Bool { (a.kind.rawValue, a.partition) < (b.kind.rawValue, b.partition) }
    }

    let key: Key
    let partition: Partition
    let epoch: LeaderEpoch
    /// Nil while it is loaded.
    var machine: (any CoordinatorMachine)?
    /// All of its records are below.
    private(set) var end: Offset = 0
    /// Where the last records end that are about a name, of those that may not be committed yet.
    /// Equivalent spellings share an entry on purpose: they may share state before `metadata.version` 3, and waiting longer is safe.
    private var ends = [String: Offset]()
    /// With more than that it is looked for such as are committed.
    private var endsMax = 1000
    /// Below may be records about any name.
    private var mixedEnd: Offset = 0
    /// Nothing could be written when its timers were due.
    var isBarred = false
    fileprivate(set) var held: [HeldAnswer] = []
    /// Ended transactions whose partitions get their markers once the log is committed up to there.
    var endings: [(after: Offset, ending: TransactionEnding)] = []
    /// Producers whose transactions cover this partition of offsets, as their coordinators said, and those about whom they are being asked.
    var producers = OffsetProducers()

    init(_ kind: Kind, _ partition: Partition, epoch: LeaderEpoch) {
        key = Key(kind: kind, partition: partition.id.partition)
        self.partition = partition
        self.epoch = epoch
    }

    var groups: GroupShard? { machine as? GroupShard }
    var transactions: TransactionShard? { machine as? TransactionShard }

    /// - Parameter names: what the new records are about; nil: anything.
    func grew(to end: Offset, about names: [String]?) {
        let highWatermark = partition.highWatermark
        if highWatermark >= self.end {
            ends.removeAll(keepingCapacity: ends.count < 1000)
        } else if ends.count >= endsMax {
            ends = ends.filter { $0.value > highWatermark }
            endsMax = max(1000, 2 * ends.count)
        }
        self.end = end
        guard let names else { return mixedEnd = end }
        for name in names { ends[name] = end }
    }

    /// What is said of a name rests on what lies below; nil: of all.
    func end(of name: String?) -> Offset { name.map { max(mixedEnd, ends[$0] ?? 0) } ?? end }

    /// Something is to happen when more of its partition is committed.
    var isWaiting: Bool { !held.isEmpty || !endings.isEmpty }
}

/// An answer that is ready, and waits for the records that it rests on; of several shards where the request named several groups.
final class HeldAnswer {
    let request: CoordinatorRequest
    let answer: any Message
    let deadline: Instant
    fileprivate(set) var required: [ObjectIdentifier: Offset]
    /// It waits in several shards, and each may be the one that ends it.
    private var isOver = false

    init(_ request: CoordinatorRequest, _ answer: any Message, _ required: [ObjectIdentifier: Offset], deadline: Instant) {
        self.request = request
        self.answer = answer
        self.required = required
        self.deadline = deadline
    }

    /// - Returns: whether it is to be answered: the first time.
    fileprivate func end() -> Bool {
        defer { isOver = true }
        return !isOver
    }
}

/// All shards of this broker, and answers that wait until what they rest on is committed. One data loop has them.
struct CoordinatorShards {
    /// A request, or a part of one, that a machine will answer later.
    struct Waiting {
        let request: CoordinatorRequest
        let shard: CoordinatorShard.Key
        /// One of several transactions that the request names.
        var part: (batch: AdditionBatch, index: Int)?
    }

    private(set) var all = [CoordinatorShard.Key: CoordinatorShard]()
    /// By the number that the machine knows them by.
    private var waiting = [UInt64: Waiting]()
    private var lastCaller: UInt64 = 0
    var loadWaits = LoadWaits()
    /// Loads that failed are not tried again at once.
    var retriesAt = [CoordinatorShard.Key: Instant]()
    /// Rate limits for the errors of failed loads.
    var loadErrors = [CoordinatorShard.Key: RepeatedLine]()

    /// Which partition of a coordinators' topic has a group or transactional id: Kafka's choice, by Java's hash of the name.
    static func partition(of name: String, count: Int32) -> Int32 {
        var hash: Int32 = 0
        for unit in name.utf16 { hash = hash &* 31 &+ Int32(unit) }
        return hash == .min ? 0 : abs(hash) % max(1, count)
    }

    func sorted(_ kind: CoordinatorShard.Kind) -> [CoordinatorShard] {
        all.values.filter { $0.key.kind == kind }.sorted { $0.key < $1.key }
    }

    var sorted: [CoordinatorShard] { all.values.sorted { $0.key < $1.key } }

    func isCurrent(_ shard: CoordinatorShard) -> Bool { all[shard.key] === shard }

    mutating func begin(_ shard: CoordinatorShard) { all[shard.key] = shard }

    /// - Returns: its answers that will not be given any more.
    mutating func drop(_ shard: CoordinatorShard) -> [HeldAnswer] {
        if isCurrent(shard) { all[shard.key] = nil }
        defer { (shard.held, shard.endings) = ([], []) }
        return shard.held.filter { $0.end() }
    }

    mutating func caller(_ request: CoordinatorRequest, of shard: CoordinatorShard, part: (batch: AdditionBatch, index: Int)? = nil) -> Caller {
        lastCaller += 1
        waiting[lastCaller] = Waiting(request: request, shard: shard.key, part: part)
        return Caller(id: lastCaller, version: request.ticket.apiVersion, clientID: request.clientID, host: request.host)
    }

    mutating func take(_ caller: Caller) -> Waiting? { waiting.removeValue(forKey: caller.id) }

    /// Requests that waited for a shard that is gone.
    mutating func takeWaiting(of shard: CoordinatorShard) -> [Waiting] {
        let lost = waiting.compactMap { $0.value.shard == shard.key ? $0.key : nil }
        return lost.sorted().compactMap { waiting.removeValue(forKey: $0) }
    }

    func hold(_ held: HeldAnswer, for shards: [CoordinatorShard]) { for shard in shards { shard.held.append(held) } }

    /// Answers for which this shard's were the last records to wait for.
    func release(_ shard: CoordinatorShard, upTo highWatermark: Offset) -> [HeldAnswer] {
        if shard.held.isEmpty { return [] }
        let key = ObjectIdentifier(shard)
        var ready: [HeldAnswer] = []
        shard.held.removeAll { held in
            guard let required = held.required[key], required > highWatermark else {
                held.required[key] = nil
                if held.required.isEmpty, held.end() { ready.append(held) }
                return true
            }
            return false
        }
        return ready
    }

    func takeLate(_ shard: CoordinatorShard, at now: Instant) -> [HeldAnswer] {
        let late = shard.held.filter { $0.deadline <= now }
        if !late.isEmpty { shard.held.removeAll { $0.deadline <= now } }
        return late.filter { $0.end() }
    }

    /// When something here may be due; a turn that comes earlier looks at nothing else.
    private(set) var due: Instant?

    mutating func isDue(at instant: Instant?) { due = [due, instant].compactMap { $0 }.min() }

    /// All shards are looked at.
    mutating func findDue() {
        // While nothing can be written a shard's timers are looked at now and then.
        let shardsDue = all.values.compactMap { shard in [shard.isBarred ? nil : shard.machine?.nextDeadline, shard.held.first?.deadline].compactMap { $0 }.min() }
        due = (shardsDue + retriesAt.values + [loadWaits.due].compactMap { $0 }).min()
    }

    /// Shards that may be read anew now.
    mutating func takeRetries(at now: Instant) -> [CoordinatorShard.Key] {
        let due = retriesAt.compactMap { $0.value <= now ? $0.key : nil }.sorted()
        for key in due { retriesAt[key] = nil }
        return due
    }
}
