import Coordinators
package import Loops
import Messages
package import Partitions
import Ports
import Transactions
import Records
package import Vocabulary
import Wire

/// One data loop of a broker: its connections, what waits on them, and the requests' way through the handlers.
///
/// Confined to one thread, which the host owns. It never blocks on a sync and never asks a clock: time comes with each call, work for
/// others leaves in `takeOutbound`, bytes for peers in the connections named by `takeDirty`. After each call the host drains both.
///
/// `received` takes a whole read burst: the record batches of all Produce requests in it are staged, and appended per
/// partition with one write when the burst ends or another kind of request comes between (`flushProduce`).
package final class DataLoop {
    package let id: LoopID
    package let broker: Broker
    package private(set) var connectionCount = 0

    // What handlers use; each aspect's file says how.
    private(set) var now: Moment
    var topology: Topology
    var staging = ProduceStaging()
    var refused = RefusedBatches()
    var acks = WaitLists<AckWait>()
    var journalWaits = JournalWaits()
    var delayedListOffsets = DelayedListOffsets()
    var fetches = WaitLists<FetchInterest>()
    /// Followers that wait for a log to grow.
    var growths = WaitLists<FetchInterest>()
    var followings = Followings()
    var writer = FrameWriter()
    let codecs = CodecScratch()
    var allTopics = AllTopicsAnswers()
    /// Bytes that compressed batches may still unpack to in this burst before they are left to the pool.
    var unpackingLeft = unpackedBytesOfBurstMax
    var timers: TimerWheel<Timer>
    var fetchSessions: FetchSessionCache
    var counters = LoopCounters()
    var random: SeededGenerator
    var peers: PeerClient<ForwardedRequest>
    /// Of the topology with that version.
    var routes: (version: UInt64, routes: PeerRoutes)

    var shards = CoordinatorShards()
    /// Of the topology in which it was last looked for groups and transactions to coordinate.
    var coordinatorsSeen: UInt64 = 0
    var groups = GroupRounds()
    let producerIDs = ProducerIDs()
    let transactionMemory = CoordinatorMemory()
    var transactionsRefused = RepeatedLine()
    let offsetMemory = CoordinatorMemory()
    var isAskingForProducerIDs = false
    var own = OwnQuestions()
    /// Markers of transactions that are coordinated here, on their way to the partitions' leaders.
    var markers = MarkerQueues()
    /// Markers that were written here and wait to be committed.
    var markerWaits = WaitLists<MarkerWait>()
    /// Batches whose transaction is not open here yet.
    var unverified = UnverifiedBatches()
    /// Of the topology with that version.
    var verificationSeen: (version: UInt64, isOn: Bool) = (.max, true)

    private var connections = [UInt64: BrokerConnection]()
    private var nextConnectionID: UInt64 = 0
    var shares = TurnShares()
    private var unreadAnswers = UnreadAnswers()
    private var dirty: [BrokerConnection] = []
    private var outbound: [LoopEffect] = []
    private var advancedElsewhere = [LoopID: [Partition]]()
    /// Partitions that have grown in this turn, by the loops with followers that wait for that; this one too.
    var grownLogs = [LoopID: [Partition]]()
    private var reports: CounterReports

    enum Timer {
        case produceTimeout(PendingProduce)
        case fetchTimeout(FetchWait)
        case listOffsetsTimeout(DelayedListOffsets.Entry)
        case throttleEnds(UInt64)
        case copyGoesOn(Partition, LeaderEpoch)
        case newsDue(FetchWait)
        case markersTimeout(MarkerWriting)
        case markersAgain([MarkerPart])
        case questionAgain(AdditionQuestion)
    }

    @_optimize(none)
    package init(id: LoopID, broker: Broker, now: Moment, seed: UInt64) {
        self.id = id
        self.broker = broker
        self.now = now
        random = SeededGenerator(seed: seed)
        timers = TimerWheel(now: now.instant)
        topology = broker.topology.current()
        peers = PeerClient(
            clientID: "broker-\(broker.config.nodeID)", chance: SeededGenerator(seed: seed &+ 1), now: now.instant)
        routes = (topology.version, PeerRoutes(topology.image, broker.config))
        fetchSessions = FetchSessionCache(slots: broker.config.fetchSessionSlots / max(1, broker.config.dataLoops))
        reports = CounterReports(now: now.instant)
        follow(broker.earlyCopies.take(for: id))
    }

    // MARK: - What the host calls

    /// A peer has connected.
    package func open(listener: String, peer: String, now: Moment) -> BrokerConnection {
        turn(to: now)
        let connection = makeConnection(listener: listener, peer: peer)
        // What a client that does not read may keep us holding, but for the answer that exceeds it.
        connection.outputMax = 256 << 10
        connections[connection.id] = connection
        connectionCount += 1
        counters.connectionsOpened += 1
        return connection
    }

    func makeConnection(listener: String, peer: String) -> BrokerConnection {
        nextConnectionID += 1
        let connection = BrokerConnection(id: nextConnectionID, listener: listener, peer: peer)
        connection.companion = ClientState()
        return connection
    }

    /// The connection is gone. What waits for it is dropped; what it produced stays.
    package func closed(_ connection: BrokerConnection) {
        guard !connection.isClosed else { return }
        connection.isClosed = true
        if connection.client.isToPeer { return lostPeer(connection) }
        connections[connection.id] = nil
        connectionCount -= 1
        counters.connectionsClosed += 1
        dropFetch(of: connection)
        if let delayed = delayedListOffsets.take(of: connection) { timers.cancel(delayed.timer) }
        leavePeers(of: connection)
    }

    /// A message from another loop or one of the host's pools.
    package func deliver(_ message: DataMessage, now: Moment) {
        turn(to: now)
        topology = broker.topology.current(seen: topology)
        switch message {
        case .synced(let outcomes): for outcome in outcomes { synced(outcome) }
        case .journalWritten(let disk, let write): journalWritten(disk, upTo: write)
        case .advanced(let partitions): for partition in partitions { advanced(partition) }
        case .grew(let partitions): serveFollowers(of: partitions)
        case .follow(let partitions): follow(partitions)
        case .reply(let ticket, let frame): deliverReply(ticket, frame)
        case .worked(let work): worked(work)
        case .shareOut: shareOut()
        case .coordinate(let request): coordinate(request)
        case .answered(let ticket, let answer): coordinatorAnswered(ticket, answer)
        case .producerIDs(let ids): producerIDsCame(ids)
        case .coordinatorsMoved: coordinatorsSeen = 0
        case .work(let work): emit(.work(WorkRequest(work, for: nil, loop: id)))
        }
        finishTurn()
    }

    /// Fires what is due.
    /// - Returns: when to call again at the latest; nil when nothing waits for time.
    package func advance(to now: Moment) -> Instant? {
        turn(to: now)
        shares.beginTurn()
        let due = timers.fire(at: now.instant)
        // Their handles name nothing from here on, and what one of them brings about may end what another waits for.
        for timer in due {
            switch timer {
            case .produceTimeout(let pending): pending.timer = .none
            case .fetchTimeout(let wait): wait.timer = .none
            case .listOffsetsTimeout(let delayed): delayed.timer = .none
            case .markersTimeout(let writing): writing.timer = .none
            default: break
            }
        }
        for timer in due {
            switch timer {
            case .produceTimeout(let pending): if !pending.waits.isEmpty { produceTimedOut(pending) }
            case .fetchTimeout(let wait): if !wait.isAnswered { fetchTimedOut(wait) }
            case .listOffsetsTimeout(let delayed): if let late = delayedListOffsets.take(of: delayed.context.connection) { resume(late) }
            case .throttleEnds(let id): throttleEnded(id)
            case .copyGoesOn(let partition, let epoch): copyGoesOn(partition, epoch)
            case .newsDue(let wait): tellNews(wait)
            case .markersTimeout(let writing): markersTimedOut(writing)
            case .markersAgain(let parts): send(parts)
            case .questionAgain(let question): ask(question)
            }
        }
        peers.advance(to: now.instant)
        lookForShards()
        let coordinatorsDue = [advanceCoordinators(), lookForLags()].compactMap { $0 }.min()
        let published = reports.publish(counters, now: now.instant) { broker.metrics.publish(counters, of: id) }
        finishTurn()
        return [timers.nextWake, peers.nextWake, coordinatorsDue, published].compactMap { $0 }.min()
    }

    /// Connections that have bytes to send, are to be closed, or may be read again.
    package func takeDirty() -> [BrokerConnection] {
        if dirty.isEmpty { return [] }
        for connection in dirty { connection.isDirty = false }
        defer { dirty.removeAll(keepingCapacity: true) }
        return dirty
    }

    package func takeOutbound() -> [LoopEffect] {
        writeJournals()
        if outbound.isEmpty { return [] }
        defer { outbound.removeAll(keepingCapacity: true) }
        return outbound
    }

    // MARK: - What handlers call

    @inline(never)
    func emit(_ effect: LoopEffect) { outbound.append(effect) }

    @inline(never)
    func log(_ level: LogLine.Level, _ message: String, _ fields: [(key: String, value: String)] = []) {
        outbound.append(.log(LogLine(level, message, fields)))
    }

    func diskFailed(_ disk: BrokerDisk, _ error: DiskError) {
        outbound.append(.post(.control(.diskFailed(disk, error))))
    }

    /// The partition moved on, or went offline: those who wait for that are looked at again.
    private func advanced(_ partition: Partition) {
        copyAdvanced(partition)
        noteForFollowers(partition)
        if !delayedListOffsets.isEmpty { for delayed in delayedListOffsets.takeReady(after: partition, on: id) { resume(delayed) } }
        if !isAwaited(partition) { return stirFetches(of: partition) }
        if let refusal = partition.refusalToWrite(inSyncMin: 0) {
            failAcks(partition, refusal)
            failMarkers(partition, refusal.code)
            coordinatorLost(partition)
            return stirFetches(of: partition)
        }
        let committed = partition.committed
        let highWatermark = committed.highWatermark
        acknowledge(partition, committed)
        markersCommitted(partition, committed)
        coordinatorAdvanced(partition, highWatermark)
        stirFetches(of: partition)
        if !isAwaited(partition) { return }
        // Others still wait. Should it have moved meanwhile, they are told by the mailbox: a busy writer on another loop must
        // not keep this one here.
        if partition.await(by: id) != highWatermark { outbound.append(.post(.data(.advanced([partition]), to: id))) }
    }

    /// Somebody here waits for more of it to be committed, fetches aside.
    private func isAwaited(_ partition: Partition) -> Bool {
        !acks.isEmpty(for: partition) || !markerWaits.isEmpty(for: partition) || coordinatorWaits(for: partition)
    }

    func markDirty(_ connection: BrokerConnection) {
        if connection.isDirty || connection.isClosed { return }
        connection.isDirty = true
        dirty.append(connection)
    }

    func connection(_ id: UInt64) -> BrokerConnection? { connections[id] }

    /// To be counted, with its time, once the host has handed the answer to the socket and calls again.
    func count(_ apiKey: Int16, receivedAt: Instant) { reports.noteAnswered(apiKey, receivedAt: receivedAt) }

    /// Those loops have waiters for the partition, which moved on.
    func wake(_ loops: UInt64, for partition: Partition) {
        var bits = loops
        while bits != 0 {
            let loop = LoopID(bits.trailingZeroBitCount)
            bits &= bits - 1
            if loop == id { advanced(partition) } else { advancedElsewhere[loop, default: []].append(partition) }
        }
    }

    func noteAnswered(_ byteCount: Int) {
        for connection in unreadAnswers.note(byteCount, among: connections.values) {
            connection.output.discard()
            refuse(connection, "Response buffer limit exceeded; closed the connection with the largest backlog.")
        }
    }

    /// The peer broke the protocol: nothing it sends from here on can be trusted.
    func refuse(_ connection: BrokerConnection, _ why: String, _ fields: [(key: String, value: String)] = []) {
        counters.connectionsRefused += 1
        log(.warning, why, fields + [("peer", connection.peer), ("listener", connection.listener)])
        connection.close()
        markDirty(connection)
    }

    // MARK: - Within

    /// The host has come back, and it is later now.
    func turn(to now: Moment) {
        self.now = now
        reports.countAnswered(in: &counters, now: now.instant)
    }

    /// What a request of this loop's wanted of the pool is done.
    private func worked(_ work: any Work) {
        switch work {
        case let work as ProduceWork: admitted(work)
        case let work as FetchWork: lookedUp(work)
        case let work as OffsetWork: offsetsFound(work)
        case let work as LogAdjustment: adjusted(work)
        case let work as LogScrub: scrubbed(work)
        case let work as CoordinatorLoad: loaded(work)
        case let work as GroupLagRound: lookedForLags(work)
        case let work as GroupPatterns: lookedUp(work)
        case let work as TransactionListing: listed(work)
        default: invariantFailed("data loop \(id.index) received unexpected work: \(type(of: work))")
        }
    }

    /// Those that had their share go on. The message is posted anew for the rest, so that each turn of the host has room for others.
    private func shareOut() {
        let (resumed, areOthersWaiting) = shares.resume()
        for connection in resumed { markDirty(connection) }
        if areOthersWaiting { outbound.append(.post(.data(.shareOut, to: id))) }
    }

    private func throttleEnded(_ id: UInt64) {
        guard let connection = connections[id] else { return }
        connection.throttledUntil = nil
        markDirty(connection)
    }

    func finishTurn() {
        if let grown = grownLogs.removeValue(forKey: id) { serveFollowers(of: grown) }
        repeat { settlePeers() } while fetchFromLeaders()
        if !grownLogs.isEmpty {
            for loop in grownLogs.keys.sorted(by: { $0.index < $1.index }) {
                outbound.append(.post(.data(.grew(grownLogs[loop]!), to: loop)))
            }
            grownLogs.removeAll(keepingCapacity: true)
        }
        if advancedElsewhere.isEmpty { return }
        for loop in advancedElsewhere.keys.sorted(by: { $0.index < $1.index }) {
            outbound.append(.post(.data(.advanced(advancedElsewhere[loop]!), to: loop)))
        }
        advancedElsewhere.removeAll(keepingCapacity: true)
    }
}
