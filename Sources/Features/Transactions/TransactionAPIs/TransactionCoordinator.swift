import BrokerRuntime
package import CoordinatorRuntime
import Coordinators
import HashTreeCollections
import Messages
import Metadata
import Partitions
package import Replication
package import Requests
package import Transactions
import Vocabulary
import Wire

typealias AdditionResult = AddPartitionsToTxnResponse.AddPartitionsToTxnResult

/// The transaction coordinator's shards on one data loop.
package final class TransactionCoordinator: CoordinatorDelegate {
    package typealias Shard = CoordinatorShard<TransactionShard>

    /// A request whose response a machine has not produced yet.
    private enum Pending {
        case initProducerID(String, InitProducerIdRequest, Reply<InitProducerIdResponse>)
        case end(Reply<EndTxnResponse>)
        /// Receives nil if the shard is unloaded first.
        case addPartitions((AdditionResult?) -> Void)
    }

    /// The next block is requested while this many ids are left.
    private static let producerIDsMin: Int = 200

    package private(set) lazy var runtime: CoordinatorRuntime<TransactionShard> = CoordinatorRuntime(
        .transaction, loop: loop, writer: writer, delegate: self)

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let peers: PeerConnections
    private let feature: TransactionsFeature
    private unowned let dispatcher: RequestDispatcher
    private lazy var markers: MarkerSender = MarkerSender(
        loop: loop, peers: peers, dispatcher: dispatcher, runtime: runtime)
    package private(set) lazy var commitHold: CommitHold = CommitHold(
        loop: loop, runtime: runtime, markers: markers)
    private let producerIDs: ProducerIDs = ProducerIDs()
    /// A loop without transactions reserves no block.
    private var needsProducerIDs: Bool = false
    private var isRequestingProducerIDs: Bool = false
    /// By caller id.
    private var pending: [UInt64: (request: Pending, shard: Int32)] = [:]
    private var lastCallerID: UInt64 = 0
    private var memoryWarning: RepeatedLine = RepeatedLine()

    package init(
        loop: LoopEnvironment, writer: PartitionWriter, peers: PeerConnections, dispatcher: RequestDispatcher,
        feature: TransactionsFeature
    ) {
        self.feature = feature
        self.loop = loop
        self.writer = writer
        self.peers = peers
        self.dispatcher = dispatcher
    }

    var image: ClusterImage { loop.topology.image }

    func permissions(for context: RequestContext) -> Permissions { loop.permissions(for: context) }

    /// - Parameter ids: empty if the controller is unavailable.
    package func producerIDsAllocated(_ ids: Range<Int64>) {
        isRequestingProducerIDs = false
        if ids.isEmpty { return }
        producerIDs.refill(ids)
        runtime.resumeWaitingRequests()
    }

    // MARK: - For the handlers

    func initProducer(_ id: String, _ request: InitProducerIdRequest, _ reply: Reply<InitProducerIdResponse>)
    {
        needsProducerIDs = true
        if image.hasLeftBehind(producerIDs: producerIDs.unused) { producerIDs.refill(0..<0) }
        update(id, request, reply) { [unowned self] shard in
            shard.machine.begin(
                request, caller(for: .initProducerID(id, request, reply), reply.context, in: shard))
        }
    }

    func end(_ request: EndTxnRequest, _ reply: Reply<EndTxnResponse>) {
        update(request.transactionalId, request, reply) { [unowned self] shard in
            shard.machine.end(request, caller(for: .end(reply), reply.context, in: shard))
        }
    }

    func add<Request: RequestMessage>(
        _ addition: Addition, _ request: Request, _ reply: Reply<Request.Response>,
        response: @escaping (AdditionResult) -> Request.Response
    ) {
        update(addition.id, request, reply) { [unowned self] shard in
            add(addition, to: shard, reply.context) { [unowned self] result in
                guard let result else { return reply.fail(.notCoordinator) }
                runtime.respond(reply, response(result), after: [shard.wholeState])
            }
        }
    }

    /// The caller must flush the shard, and must wait for the commit before it passes the result on.
    func add(
        _ addition: Addition, to shard: Shard, _ context: RequestContext,
        completion: @escaping (AdditionResult?) -> Void
    ) {
        shard.machine.add(addition, caller(for: .addPartitions(completion), context, in: shard))
    }

    private func update<Request: RequestMessage>(
        _ id: String, _ request: Request, _ reply: Reply<Request.Response>, change: @escaping (Shard) -> Void
    ) {
        if id.isEmpty { return reply.fail(.invalidRequest) }
        runtime.withShard(for: id, writes: true, request, reply) { [unowned self] shard in
            change(shard)
            runtime.flush(shard)
        }
    }

    private func caller(for request: Pending, _ context: RequestContext, in shard: Shard) -> Caller {
        lastCallerID += 1
        pending[lastCallerID] = (request, shard.index)
        return Caller(id: lastCallerID, version: context.version, clientID: "", host: "")
    }

    // MARK: - CoordinatorDelegate

    package func makeMachine() -> TransactionShard {
        TransactionShard(
            settings, producerIDs, feature.memory, image: loop.topology.image,
            now: loop.turn.now, clockHistory: { [turn = loop.turn] in turn.clockHistory })
    }

    package func configure(_ machines: [TransactionShard]) {
        let settings = settings
        for machine in machines { machine.configure(settings) }
    }

    private var settings: TransactionSettings { TransactionSettings(loop.configs) }

    package func didFlush(_ shard: Shard) {
        let machine = shard.machine
        for answer in machine.takeAnswers() {
            if let (request, _) = pending.removeValue(forKey: answer.caller.id) {
                complete(request, answer.message, shard)
            }
        }
        if !machine.transactions.isEmpty { needsProducerIDs = true }
        if needsProducerIDs, producerIDs.count < Self.producerIDsMin, !isRequestingProducerIDs {
            isRequestingProducerIDs = true
            loop.post(.control(ProducerIDRequest.producerIDsWanted(loop.id)))
        }
        if machine.takeRefusedForMemory(), let count = memoryWarning.occurred(at: loop.now) {
            loop.turn.log(
                .warning,
                "Memory limit for transactional ids reached; producers retry until idle ids expire.",
                [
                    ("requests", "\(count)"), ("bytes", "\(feature.memory.bytes)"),
                    ("setting", "transactional.id.expiration.ms"),
                ])
        }
        let (commits, aborts) = machine.takeDecided()
        feature.committed.add(commits)
        feature.aborted.add(aborts)
        let (endings, timedOut) = (
            commitHold.filter(machine.takeEndings(), of: shard), machine.takeTimedOut()
        )
        if endings.isEmpty { return }
        runtime.afterCommit(of: shard.wholeState) { [unowned self] error in
            guard error == nil else { return }
            for (id, transaction) in timedOut { logTimeout(of: id, transaction) }
            markers.send(endings, of: shard)
        }
    }

    private func logTimeout(of id: String, _ transaction: Transaction) {
        feature.timedOut.add(1)
        loop.turn.log(
            .info, "Aborted a transaction that exceeded its producer's transaction.timeout.ms.",
            [
                ("transactional.id", id), ("producer.id", "\(transaction.producerID)"),
                ("producer.epoch", "\(transaction.epoch)"), ("timeout.ms", "\(transaction.timeoutMs)"),
                ("partitions", "\(transaction.partitions.values.reduce(0) { $0 + $1.count })"),
            ])
    }

    private func complete(_ request: Pending, _ response: TransactionResponse, _ shard: Shard) {
        switch (request, response) {
        case (.initProducerID(let id, let request, let reply), .initProducerID(let response)):
            // The next block of producer ids arrives in a moment.
            if response.errorCode == ErrorCode.coordinatorLoadInProgress.rawValue, producerIDs.count == 0,
                runtime.awaitLoad(
                    of: nil, request, reply, retry: { [unowned self] in initProducer(id, request, reply) })
            {
                return
            }
            runtime.respond(reply, response, after: [shard.wholeState])
        case (.end(let reply), .end(let response)):
            runtime.respond(reply, response, after: [shard.wholeState])
        case (.addPartitions(let completion), .addPartitions(let response)):
            completion(response.resultsByTransaction[0])
        default: invariantFailed("a transaction responded to another kind of request")
        }
    }

    package func didUnload(_ shard: Shard) {
        for id in pending.compactMap({ $0.value.shard == shard.index ? $0.key : nil }).sorted() {
            switch pending.removeValue(forKey: id)?.request {
            case .initProducerID(_, _, let reply): reply.fail(.notCoordinator)
            case .end(let reply): reply.fail(.notCoordinator)
            case .addPartitions(let completion): completion(nil)
            case nil: break
            }
        }
    }

    package func publishMetrics(of machines: [TransactionShard]) {
        feature.counts.publish(
            (machines.reduce(0) { $0 + $1.transactions.count }, machines.reduce(0) { $0 + $1.openCount }),
            of: loop.id)
    }
}
