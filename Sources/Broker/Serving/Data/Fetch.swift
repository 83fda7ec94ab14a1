import CommitLog
import Loops
import Messages
import Partitions
import Vocabulary
import Wire

/// A Fetch request that waits for bytes, or is being answered.
final class FetchWait {
    let connection: BrokerConnection
    let sequence: UInt64
    let correlationID: Int32
    let version: Int16
    let receivedAt: Instant
    let minBytes: Int
    let maxBytes: Int
    let isolation: Partition.Isolation
    let set: FetchSet
    let rackID: String
    /// Of the follower's process; -1: it does not say.
    let replicaEpoch: Int64
    /// 0: there is no session, and `set` is this request's alone.
    let sessionID: Int32
    /// The answer leaves out what the client knows.
    let isIncremental: Bool
    /// When it is answered at the latest, whatever there is.
    let deadline: Instant
    var timer: TimerWheel<DataLoop.Timer>.Handle = .none
    var isAnswered = false
    /// A partition of it has moved on, and it is about to be looked at again.
    var isStirred = false
    /// Files are being looked into for it, elsewhere.
    var isLookingUp = false
    /// What other brokers lead.
    var forwarded = ForwardedFetch()
    /// Who asked waits no longer, though there is nothing.
    var isHurried = false
    /// A follower is to be told of high watermarks soon.
    var hasNews = false
    /// What came of that, by slot; taken by the next look.
    var lookedUp = [Int: (wanted: FetchLookUp, outcome: Result<LogSlice?, LogError>)]()

    init(
        _ context: RequestContext, _ request: FetchRequestFrame, _ set: FetchSet, sessionID: Int32, isIncremental: Bool,
        maxBytes: Int
    ) {
        connection = context.connection
        sequence = context.sequence
        correlationID = context.correlationID
        version = context.version
        receivedAt = context.receivedAt
        // A frame's length is an Int32: the most that `fetch.max.bytes` may say leaves no room for the frame's head.
        self.maxBytes = min(Int(max(0, request.maxBytes)), maxBytes, 1 << 30)
        minBytes = min(Int(max(0, request.minBytes)), self.maxBytes)
        deadline = context.receivedAt.adding(milliseconds: Int64(max(0, request.maxWaitMs)))
        isolation = set.follower != nil ? .logEnd : request.readCommitted ? .readCommitted : .readUncommitted
        self.set = set
        rackID = request.rackID
        replicaEpoch = request.replicaEpoch
        self.sessionID = sessionID
        self.isIncremental = isIncremental
    }
}

/// Fetch (1): sessions, and long polls that cost what moves. What is found stands in `FetchLook`, the answer in `FetchReply`.
extension DataLoop {
    /// A request that names more partitions than any cluster should have is nobody's.
    private static let fetchPartitionsMax = 250_000

    func handleFetch(_ frame: RawSpan, _ at: inout Int, _ context: RequestContext) throws(WireError) {
        let request = try FetchRequestFrame(frame, &at, version: context.version)
        guard request.partitions.count <= Self.fetchPartitionsMax else {
            return refuse(
                context.connection, "Closed a connection whose Fetch request has too many partitions.",
                [("partitions", String(request.partitions.count))])
        }
        let follower = request.replicaID >= 0 ? BrokerID(request.replicaID) : nil
        let session: FetchSession?
        do throws(ErrorCode) {
            session = try openSession(request, usesIDs: context.version >= 13, follower)
        } catch {
            return replyFetchError(context, error, sessionID: 0)
        }
        let set = session?.set ?? FetchSet(follower: follower)
        if session == nil { for partition in request.partitions { _ = set.set(partition) } }
        let wait = FetchWait(
            context, request, set, sessionID: session?.id ?? 0, isIncremental: session != nil && request.sessionEpoch > 0,
            maxBytes: broker.config.fetchMaxBytes)
        take(reportsOf: wait, replicaEpoch: request.replicaEpoch)
        proceed(wait)
    }

    // MARK: - Sessions

    /// Source: KIP-227, the table of session ids and epochs.
    private func openSession(
        _ request: FetchRequestFrame, usesIDs: Bool, _ follower: BrokerID?
    ) throws(ErrorCode) -> FetchSession? {
        if request.sessionEpoch <= 0 {
            if request.sessionID != 0 { endSession(request.sessionID) }
            guard request.sessionEpoch == 0, !request.partitions.isEmpty else { return nil }
            if let evicted = fetchSessions.evict(now: now.instant) { unwatch(evicted.set) }
            guard let session = fetchSessions.create(usesIDs: usesIDs, follower: follower, now: now.instant, using: &random)
            else { return nil }
            for partition in request.partitions { _ = session.set.set(partition) }
            return fetchSessions.hasRoom(for: session) ? session : nil
        }
        guard let session = fetchSessions.session(request.sessionID), session.set.follower == follower else {
            throw .fetchSessionIdNotFound
        }
        guard request.sessionEpoch == session.nextEpoch else { throw .invalidFetchSessionEpoch }
        guard session.usesIDs == usesIDs else { throw .fetchSessionTopicIdError }
        session.nextEpoch = session.nextEpoch == .max ? 1 : session.nextEpoch + 1
        session.lastUsed = now.instant
        guard request.partitions.allSatisfy(session.set.accepts) else {
            endSession(session.id)
            throw .fetchSessionIdNotFound
        }
        for partition in request.partitions { _ = session.set.set(partition) }
        for (topic, index) in request.forgotten {
            if let place = session.set.forget(topic, index) { unwatch(place, of: session.set) }
        }
        guard fetchSessions.hasRoom(for: session) else {
            unwatch(session.set)
            throw .fetchSessionIdNotFound  // It begins anew, and is answered in full each time.
        }
        if session.set.isEmpty {
            endSession(session.id)
            return nil
        }
        return session
    }

    private func endSession(_ id: Int32) {
        if let session = fetchSessions.remove(id) { unwatch(session.set) }
    }

    /// Nothing is to be heard of these partitions any more.
    private func unwatch(_ set: FetchSet) { for place in set.takePlaces() { unwatch(place, of: set) } }

    func unwatch(_ place: WaitLists<FetchInterest>.Place, of set: FetchSet) {
        if set.follower == nil { fetches.remove(place) } else { growths.remove(place) }
    }

    // MARK: - Waiting

    /// Answers what there is, or waits for more.
    func proceed(_ wait: FetchWait) {
        let found = wait.set.follower.map { lookForFollower(wait, $0) } ?? look(for: wait)
        if !found.elsewhere.isEmpty { forwardFetch(wait, found) }
        if !found.lookUps.isEmpty {
            wait.set.takeBack(found)
            wait.isLookingUp = true
            wait.connection.client.waitingFetch = wait
            let work = FetchWork(found.lookUps, connection: wait.connection.id, sequence: wait.sequence)
            return emit(.work(WorkRequest(work, for: wait.connection.workClient, loop: id)))
        }
        let isOver =
            found.isDue || now.instant >= wait.deadline || wait.set.isEmpty || wait.forwarded.isOver || wait.isHurried
        if isOver {
            if wait.forwarded.awaited.isEmpty { return answer(wait, found) }
            hurryLeaders(of: wait)
        }
        if wait.set.wait !== wait {
            wait.set.wait = wait
            wait.connection.client.waitingFetch = wait
            wait.timer = timers.set(wait.deadline, .fetchTimeout(wait))
        }
        watch(wait, found)
    }

    /// The files were looked into.
    func lookedUp(_ work: FetchWork) {
        guard let wait = connection(work.connection)?.client.waitingFetch, wait.sequence == work.sequence else { return }
        for found in work.outcomes { wait.lookedUp[found.wanted.slot] = found }
        wait.isLookingUp = false
        proceed(wait)
        wait.lookedUp = [:]
    }

    /// Notes for the partitions that were looked at that this loop wants to hear when they move on. What is in the queue is
    /// looked at with the next request anyway: that matters only while one waits.
    private func watch(_ wait: FetchWait, _ found: FetchFound) {
        if wait.set.follower != nil { return watchGrowth(wait, found) }
        var moved: [Partition] = []
        for (slot, highWatermark) in found.seen where wait.set[slot].place == nil {
            guard let partition = wait.set[slot].partition, wait.set.wait != nil || !wait.set[slot].isQueued else {
                continue
            }
            wait.set[slot].place = fetches.add(FetchInterest(set: wait.set, slot: slot), for: partition)
            // Between the look and this note. Nil, when it went offline, is a change too.
            if partition.await(by: id) != highWatermark { moved.append(partition) }
        }
        // By the mailbox, so that a busy writer on another loop cannot keep this one here.
        if !moved.isEmpty { emit(.post(.data(.advanced(moved), to: id))) }
    }

    /// The partition moved on: whoever waits for it looks again at what moved, and at nothing else.
    func stirFetches(of partition: Partition) { stir(fetches.removeAll(for: partition).map(\.wait)) }

    func stir(_ interests: [FetchInterest]) {
        var stirred: [FetchWait] = []
        for interest in interests {
            interest.set[interest.slot].place = nil
            interest.set.enqueue(interest.slot)
            guard let wait = interest.set.wait, !wait.isStirred else { continue }
            wait.isStirred = true
            stirred.append(wait)
        }
        for wait in stirred {
            wait.isStirred = false
            if !wait.isAnswered, !wait.isLookingUp { proceed(wait) }
        }
    }

    func fetchTimedOut(_ wait: FetchWait) {
        if !wait.isLookingUp { proceed(wait) }
    }

    /// Another request has come behind it: it is answered with what there is by now.
    func endWait(of connection: BrokerConnection) {
        guard let wait = connection.client.waitingFetch else { return }
        wait.isHurried = true
        if !wait.isLookingUp { proceed(wait) }
    }

    private func answer(_ wait: FetchWait, _ found: FetchFound) {
        var found = found
        end(wait)
        // A session goes on listening to what is quiet; without one nobody would ask.
        if wait.sessionID != 0 { watch(wait, found) }
        found.parts += forwardedParts(wait)
        replyFetch(wait, wait.isIncremental ? found.parts : allParts(wait, found))
    }

    func dropFetch(of connection: BrokerConnection) {
        if let wait = connection.client.waitingFetch { end(wait) }
    }

    func end(_ wait: FetchWait) {
        wait.isAnswered = true
        timers.cancel(wait.timer)
        wait.timer = .none
        if wait.set.wait === wait { wait.set.wait = nil }
        if wait.connection.client.waitingFetch === wait { wait.connection.client.waitingFetch = nil }
        if wait.sessionID == 0 { unwatch(wait.set) } else { requeueForwarded(wait) }
    }
}
