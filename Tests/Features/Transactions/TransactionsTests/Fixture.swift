import Coordinators
import HashTreeCollections
import Messages
import Metadata
import Testing
import Vocabulary
import Wire

@testable import Transactions

/// One shard, its clock, and producers that call it.
final class Fixture {
    var shard: TransactionShard
    private(set) var log: [CoordinatorRecord] = []
    /// Markers that are to be written.
    private(set) var endings: [TransactionEnding] = []
    private(set) var now = Moment(instant: Instant(nanoseconds: 0), timestamp: 1_700_000_000_000)
    private let settings: TransactionSettings
    let producerIDs = ProducerIDs()
    let memory = MemoryAccount(limit: 256 << 20)
    lazy var others = MemoryShare(of: memory)
    private var lastCaller: UInt64 = 0
    private var answers: [UInt64: any Message] = [:]

    init(_ change: (inout TransactionSettings) -> Void = { _ in }) {
        var settings = TransactionSettings()
        change(&settings)
        self.settings = settings
        producerIDs.refill(1000..<2000)
        var image = ClusterImage()
        let state = PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1)
        let topics: [(String, TopicID, Int32)] = [("orders", TopicID(high: 1, low: 1), 3), ("totals", TopicID(high: 2, low: 2), 2)]
        for (name, id, count) in topics {
            image.replay(
                [.topicCreated(id, name: name, at: now.timestamp)] + (0..<count).map { .partitionCreated(TopicIDPartition(topic: id, partition: $0), state) },
                at: image.lastOffset + 1)
        }
        shard = TransactionShard(settings, producerIDs, memory, image: image, now: now)
        shard.wake()
    }

    func settle() {
        log += shard.takeRecords()
        endings += shard.takeEndings()
        for answer in shard.takeAnswers() {
            switch answer.message {
            case .initProducerID(let response): answers[answer.caller.id] = response
            case .addPartitions(let response): answers[answer.caller.id] = response
            case .end(let response): answers[answer.caller.id] = response
            }
        }
    }

    func sleep(ms: Int64) {
        let end = now.instant.adding(milliseconds: ms)
        while let next = shard.nextDeadline, next <= end { go(to: max(next, now.instant)) }
        go(to: end)
    }

    private func go(to instant: Instant) {
        now = Moment(instant: instant, timestamp: Timestamp(milliseconds: 1_700_000_000_000 + instant.nanoseconds / 1_000_000))
        shard.turn(to: now)
        shard.advance()
        settle()
    }

    /// Another broker takes over, with what the log says.
    func failOver(isClockCompared: Bool = true) throws {
        let now = Moment(instant: now.instant, timestamp: now.timestamp, expiryTime: isClockCompared ? nil : 0)
        let next = TransactionShard(settings, producerIDs, memory, image: shard.image, now: now)
        for record in log { try next.replay(record) }
        while next.prepare() {}
        next.wake()
        (shard, endings) = (next, [])
        settle()
    }

    /// All markers are written.
    func writeMarkers() {
        let ready = endings
        endings = []
        for ending in ready { shard.markersWritten(ending) }
        settle()
    }

    private func ask<Answer>(_ version: Int16, _ body: (Caller) -> Void) -> () -> Answer? {
        lastCaller += 1
        let id = lastCaller
        body(Caller(id: id, version: version, clientID: "c", host: "/127.0.0.1"))
        settle()
        return { [unowned self] in answers[id].map { $0 as! Answer } }
    }

    struct Identity: Equatable {
        var id: Int64
        var epoch: Int16
    }

    static func outcome(_ answer: InitProducerIdResponse?) -> Result<Identity, ErrorCode>? {
        answer.map { $0.errorCode == 0 ? .success(Identity(id: $0.producerId, epoch: $0.producerEpoch)) : .failure(ErrorCode(rawValue: $0.errorCode)!) }
    }

    func begin(_ known: Identity? = nil, id: String = "t", timeoutMs: Int32 = 60_000, version: Int16 = 5) -> Result<Identity, ErrorCode>? {
        Self.outcome(beginSoon(known, id: id, timeoutMs: timeoutMs, version: version)())
    }

    func beginSoon(_ known: Identity? = nil, id: String = "t", timeoutMs: Int32 = 60_000, version: Int16 = 5) -> () -> InitProducerIdResponse? {
        var request = InitProducerIdRequest()
        (request.transactionalId, request.transactionTimeoutMs) = (id, timeoutMs)
        if let known { (request.producerId, request.producerEpoch) = (known.id, known.epoch) }
        return ask(version) { shard.begin(request, $0) }
    }

    func addSoon(_ producer: Identity, _ topics: [String: [Int32]], id: String = "t", own: Bool = false, verifyOnly: Bool = false) -> () -> [ErrorCode]? {
        let topics = topics.sorted { $0.key < $1.key }.map { name, partitions in
            var topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
            (topic.name, topic.partitions) = (name, partitions)
            return topic
        }
        var addition = Addition(id: id, producerID: producer.id, epoch: producer.epoch, topics: topics)
        (addition.hasOwnEpochs, addition.verifyOnly) = (own, verifyOnly)
        let answer: () -> AddPartitionsToTxnResponse? = ask(3) { shard.add(addition, $0) }
        return {
            answer().map { $0.resultsByTransaction[0].topicResults.flatMap { $0.resultsByPartition.map { ErrorCode(rawValue: $0.partitionErrorCode)! } } }
        }
    }

    /// - Returns: the answer for its only partition; nil while it waits.
    func add(_ producer: Identity, _ partition: Int32 = 0, id: String = "t", own: Bool = false, verifyOnly: Bool = false) -> ErrorCode? {
        addSoon(producer, ["orders": [partition]], id: id, own: own, verifyOnly: verifyOnly)()?.first
    }

    func endSoon(_ producer: Identity, commit: Bool, id: String = "t", version: Int16) -> () -> EndTxnResponse? {
        var request = EndTxnRequest()
        (request.transactionalId, request.producerId, request.producerEpoch, request.committed) = (id, producer.id, producer.epoch, commit)
        return ask(version) { shard.end(request, $0) }
    }

    /// With version 5: what the producer goes on with.
    func end(_ producer: Identity, commit: Bool, version: Int16 = 5) -> Result<Identity, ErrorCode>? {
        endSoon(producer, commit: commit, version: version)().map {
            $0.errorCode == 0 ? .success(Identity(id: $0.producerId, epoch: $0.producerEpoch)) : .failure(ErrorCode(rawValue: $0.errorCode)!)
        }
    }

    func endOld(_ producer: Identity, commit: Bool, version: Int16 = 4) -> ErrorCode? {
        endSoon(producer, commit: commit, version: version)().map { ErrorCode(rawValue: $0.errorCode)! }
    }

    func state(_ id: String = "t") -> Transaction.State? { shard.transactions[id]?.state }
}
