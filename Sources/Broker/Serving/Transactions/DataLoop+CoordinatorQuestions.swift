import Client
import Coordinators
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Transactions
import Vocabulary
import Wire

/// What is to be asked of other brokers, in batches: while one request is under way, all that comes up goes with the next.
struct PeerBatches<Item> {
    private var queues = [BrokerID: [Item]]()
    private var busy: Set<BrokerID> = []

    mutating func add(_ item: Item, for broker: BrokerID) { queues[broker, default: []].append(item) }

    /// Those that may be asked now, with what.
    mutating func takeReady(atMost countMax: Int) -> [(broker: BrokerID, items: [Item])] {
        let ready = queues.keys.filter { !busy.contains($0) }.sorted()
        return ready.map { broker in
            busy.insert(broker)
            let queue = queues.removeValue(forKey: broker)!
            if queue.count > countMax { queues[broker] = Array(queue[countMax...]) }
            return (broker, Array(queue.prefix(countMax)))
        }
    }

    mutating func answered(_ broker: BrokerID) { busy.remove(broker) }
}

/// Whether a transaction covers partitions that this loop is about to write to.
final class AdditionQuestion {
    enum Purpose {
        case batches([UnverifiedBatches.Run])
        case offsets(CoordinatorRequest, CoordinatorShard)
    }
    let addition: Addition
    let purpose: Purpose
    /// So long it is asked again while nobody can say.
    private let until: Instant
    private var pauseMs: Int64 = 2

    private static let againMs: Int64 = 1000
    private static let pauseMaxMs: Int64 = 32

    init(_ addition: Addition, for purpose: Purpose, now: Instant) {
        (self.addition, self.purpose) = (addition, purpose)
        until = now.adding(milliseconds: Self.againMs)
    }

    /// When to ask again; nil: it has waited long enough.
    fileprivate func takePause(_ now: Instant) -> Instant? {
        defer { pauseMs = min(2 * pauseMs, Self.pauseMaxMs) }
        return now < until ? now.adding(milliseconds: pauseMs) : nil
    }
}

/// Questions of this broker's own, to coordinators and to partitions' leaders; some of them are on this broker.
extension DataLoop {
    enum OwnQuestion {
        case additions(BrokerID, [AdditionQuestion])
        case markers(BrokerID, [MarkerPart])
    }

    struct OwnQuestions {
        var additions = PeerBatches<AdditionQuestion>()
        fileprivate var here = [UInt64: OwnQuestion]()
        fileprivate var lastNumber: UInt64 = 0
    }

    private static let additionsMax = 1000

    /// Asks the coordinator of its transaction. The answer never comes at once.
    func ask(_ question: AdditionQuestion) {
        let topic = topology.image.topic(named: TopicName.transactionState)
        let state = topic.flatMap { topology.image.partition($0.id, CoordinatorShards.partition(of: question.addition.id, count: $0.partitionCount)) }
        let leader = state?.leader ?? BrokerID.none
        // Here the answer to one may wait for a transaction to end: the others do not wait for that.
        if leader == BrokerID.none || leader == broker.config.nodeID { return askHere(.additions(broker.config.nodeID, [question]), Self.request(for: [question])) }
        own.additions.add(question, for: leader)
        askForAdditions()
    }

    private func askForAdditions() {
        for (broker, questions) in own.additions.takeReady(atMost: Self.additionsMax) {
            ask(broker, .additions(broker, questions), Self.request(for: questions))
        }
    }

    private static func request(for questions: [AdditionQuestion]) -> AddPartitionsToTxnRequest {
        var request = AddPartitionsToTxnRequest()
        request.transactions = questions.map { question in
            var asked = AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction()
            (asked.transactionalId, asked.topics, asked.verifyOnly) = (question.addition.id, question.addition.topics, question.addition.verifyOnly)
            (asked.producerId, asked.producerEpoch) = (question.addition.producerID, question.addition.epoch)
            return asked
        }
        return request
    }

    /// - Parameter broker: another one.
    func ask(_ broker: BrokerID, _ question: OwnQuestion, _ request: some RequestMessage) {
        let deadline = now.instant.adding(milliseconds: Self.answerMs)
        // A broker answers what comes over one connection in turn: markers do not wait for questions that wait for markers.
        let lane: UInt64 = if case .markers = question { .max - 4 } else { .max - 3 }
        peers.ask(.own(question), MessageCall(request), on: PeerLane(broker: broker, client: lane), by: deadline, now: now.instant)
    }

    /// The same of this broker's coordinating loop.
    func askHere<Request: RequestMessage>(_ question: OwnQuestion, _ request: Request) {
        own.lastNumber += 1
        own.here[own.lastNumber] = question
        let ticket = ReplyTicket(
            loop: id, connection: 0, sequence: own.lastNumber, correlationID: 0, apiKey: Request.apiKey,
            apiVersion: Request.validVersions.upperBound, receivedAt: now.instant)
        coordinateSoon(CoordinatorRequest(message: request, ticket: ticket, clientID: "", host: ""))
    }

    func coordinatorAnswered(_ ticket: ReplyTicket, _ answer: any Message) {
        if let question = own.here.removeValue(forKey: ticket.sequence) { answered(question, answer) }
    }

    /// - Parameter answer: nil: there is none.
    func answered(_ question: OwnQuestion, _ answer: (any Message)?) {
        switch question {
        case .additions(let broker, let questions):
            let results = (answer as? AddPartitionsToTxnResponse)?.resultsByTransaction ?? []
            for (index, question) in questions.enumerated() { told(question, index < results.count ? results[index] : nil) }
            if broker != self.broker.config.nodeID {
                own.additions.answered(broker)
                askForAdditions()
            }
        case .markers(let broker, let parts): markersAnswered(by: broker, parts, answer as? WriteTxnMarkersResponse)
        }
    }

    /// The last transaction is not complete yet, or its coordinator has just changed.
    private static let passing: Set<ErrorCode> = [.concurrentTransactions, .coordinatorLoadInProgress, .notCoordinator]

    private func told(_ question: AdditionQuestion, _ result: AddPartitionsToTxnResponse.AddPartitionsToTxnResult?) {
        var codes = [TopicPartition: ErrorCode]()
        for topic in result?.topicResults ?? [] {
            for part in topic.resultsByPartition {
                codes[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = ErrorCode(rawValue: part.partitionErrorCode) ?? .unknownServerError
            }
        }
        if codes.values.contains(where: Self.passing.contains), let then = question.takePause(now.instant) {
            _ = timers.set(then, .questionAgain(question))
            return
        }
        switch question.purpose {
        case .batches(let runs): for run in runs { verified(run, codes[run.partition.id] ?? .networkException) }
        case .offsets(let request, let shard): offsetsCovered(request, shard, codes[shard.partition.id] ?? .networkException)
        }
        askForUnverified()
    }
}
