import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Opens, updates and closes one loop's fetch sessions, by the table of ids and epochs in KIP-227.
final class FetchSessions {
    private static let evictionIntervalMs: Int64 = 10_000

    private let loop: LoopEnvironment
    private let watches: FetchWatches
    private let directory: FetchSessionDirectory
    private var cache: FetchSessionCache
    private var isEvictionScheduled: Bool = false

    init(loop: LoopEnvironment, watches: FetchWatches) {
        self.loop = loop
        self.watches = watches
        let slots: FetchSessionSlots = loop.registry.part()
        let partitionsMax: Int = loop.broker.config.scaledPerLoop(FetchSessionCache.partitionsMax)
        (cache, directory) = (FetchSessionCache(slots: slots, partitionsMax: partitionsMax), slots.directory)
    }

    /// Nil unless another loop has the session. The caller must pass the result to `move`.
    func claim(_ id: Int32, of owner: Principal) -> FetchSessionDirectory.Release? {
        id == 0 || cache.session(id) != nil ? nil : directory.take(id, of: owner)
    }

    /// Brings a session to this loop. It is lost if there is no room.
    func move(
        _ id: Int32, of owner: Principal, by release: FetchSessionDirectory.Release,
        completion: @escaping () -> Void
    ) {
        let adopt = LoopCallback<MovedFetchSession?>(on: loop.id) { [unowned self] moved in
            defer { completion() }
            guard let moved else { return }
            let session = FetchSession(
                id: id, owner: owner, usesIDs: moved.usesIDs, follower: nil, now: loop.now)
            moved.restore(into: session)
            if cache.adopt(session) { register(session) }
        }
        loop.post(release.mail(adopt))
    }

    /// - Returns: the request's session with its changes applied, or nil if it has none.
    func session(for request: FetchRequestFrame, of owner: Principal, usesIDs: Bool, follower: BrokerID?)
        throws(ErrorCode)
        -> FetchSession?
    {
        guard request.sessionEpoch > 0 else {
            if request.sessionID != 0, cache.session(request.sessionID)?.owner == owner {
                close(request.sessionID)
            }
            guard request.sessionEpoch == 0, !request.partitions.isEmpty else { return nil }
            return create(for: request, of: owner, usesIDs: usesIDs, follower: follower)
        }
        guard let session = cache.session(request.sessionID), session.owner == owner,
            session.set.follower == follower
        else {
            throw .fetchSessionIdNotFound
        }
        guard request.sessionEpoch == session.nextEpoch else { throw .invalidFetchSessionEpoch }
        guard session.usesIDs == usesIDs else { throw .fetchSessionTopicIdError }
        session.nextEpoch = session.nextEpoch == .max ? 1 : session.nextEpoch + 1
        session.lastUsed = loop.now
        guard request.partitions.allSatisfy(session.set.accepts) else {
            close(session.id)
            throw .fetchSessionIdNotFound
        }
        for partition in request.partitions { _ = session.set.set(partition) }
        for (topic, index) in request.forgotten {
            if let place = session.set.forget(topic, index) { watches.remove(place, of: session.set) }
        }
        guard cache.hasRoom(for: session) else {
            // The client starts again, and continues without a session.
            discard(session)
            throw .fetchSessionIdNotFound
        }
        guard session.set.isEmpty else { return session }
        close(session.id)
        return nil
    }

    private func create(
        for request: FetchRequestFrame, of owner: Principal, usesIDs: Bool, follower: BrokerID?
    ) -> FetchSession? {
        if follower != nil {
            let brokers = loop.topology.image.brokers
            for id in cache.abandoned(currentEpoch: { brokers[$0]?.epoch }) { close(id) }
        }
        if let evicted = cache.evict(now: loop.now) { discard(evicted) }
        let now = loop.now
        guard
            let session = cache.create(
                owner: owner, usesIDs: usesIDs, follower: follower, now: now, using: &loop.random)
        else { return nil }
        session.replicaEpoch = request.replicaEpoch
        for partition in request.partitions { _ = session.set.set(partition) }
        guard cache.hasRoom(for: session) else { return nil }
        register(session)
        return session
    }

    private func register(_ session: FetchSession) {
        session.set.isInSession = true
        scheduleEviction()
        guard session.set.follower == nil else { return }
        let id = session.id
        let release = FetchSessionDirectory.Release(on: loop.id) { [unowned self] adopt in
            let moved = cache.session(id).map { MovedFetchSession($0) }
            close(id)
            loop.post(adopt.mail(moved))
        }
        directory.add(id, of: session.owner, on: loop.id, release: release)
    }

    /// For a session that has left the cache.
    private func discard(_ session: FetchSession) {
        session.set.isInSession = false
        watches.removeAll(of: session.set)
        directory.remove(session.id, on: loop.id)
    }

    private func scheduleEviction() {
        guard !isEvictionScheduled, cache.count > 0 else { return }
        isEvictionScheduled = true
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.evictionIntervalMs)) { [unowned self] in
            for session in cache.evictUnused(now: loop.now) { discard(session) }
            isEvictionScheduled = false
            scheduleEviction()
        }
    }

    private func close(_ id: Int32) {
        if let session = cache.remove(id) { discard(session) }
    }
}
