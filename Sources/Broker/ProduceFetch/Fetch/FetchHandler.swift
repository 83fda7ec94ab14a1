import BrokerRuntime
package import Messages
package import Partitions
package import Replication
package import Requests
import Vocabulary
package import Wire

/// Fetch (1), for consumers and followers. A long poll reads only the partitions that have changed.
package final class FetchHandler: InPlaceHandler, PartitionObserver {
    package typealias Request = FetchRequest

    package static var versions: ClosedRange<Int16> { ApiKey.fetch.validVersions }

    /// More than any cluster should have.
    private static let partitionsMax: Int = 250_000

    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private let writer: PartitionWriter
    private let streams: LeaderStreams
    private let watches: FetchWatches
    private let sessions: FetchSessions
    private let authorizer: FetchAuthorizer?
    private let reader: PartitionReader
    private let consumers: ConsumerFetches
    private let followers: FollowerFetches
    private let forwarder: FetchForwarder
    private let responder: FetchResponder

    package init(
        loop: LoopEnvironment, connections: ClientConnections, peers: PeerConnections,
        writer: PartitionWriter, streams: LeaderStreams
    ) {
        self.streams = streams
        self.loop = loop
        self.connections = connections
        self.writer = writer
        watches = FetchWatches(loop: loop)
        sessions = FetchSessions(loop: loop, watches: watches)
        authorizer = FetchAuthorizer(loop: loop)
        reader = PartitionReader(loop: loop, watches: watches, authorizer: authorizer)
        consumers = ConsumerFetches(loop: loop, reader: reader)
        followers = FollowerFetches(
            loop: loop, reader: reader, writer: writer,
            servesFromFollowers: loop.broker.config.sendsConsumersToTheirRack)
        forwarder = FetchForwarder(loop: loop, peers: peers)
        responder = FetchResponder(loop: loop, connections: connections)
        writer.addObserver(self)
    }

    var consumerWatchCount: Int { watches.consumerCount }

    package func handle(_ request: InPlaceRequest) throws(WireError) {
        var at = 0
        let fetch = try FetchRequestFrame(request.body.bytes, &at, version: request.context.version)
        guard fetch.partitions.count <= Self.partitionsMax else {
            return connections.reject(
                request.connection, "Closed a connection whose Fetch request has too many partitions.",
                [("partitions", "\(fetch.partitions.count)")])
        }
        if fetch.opensStream { return openStream(request, fetch) }
        if fetch.replicaID != -1, authorizer?.mayActAsReplica(request.context) == false {
            return deny(request, fetch, .topicAuthorizationFailed)
        }
        let owner = request.context.origin.principal
        guard let release = sessions.claim(fetch.sessionID, of: owner) else { return begin(request, fetch) }
        let parsed = request.moved(to: UnsafeMutableRawBufferPointer(start: nil, count: 0))
        sessions.move(fetch.sessionID, of: owner, by: release) { [unowned self] in
            if !parsed.connection.isClosed { begin(parsed, fetch) }
        }
    }

    private func begin(_ request: InPlaceRequest, _ fetch: FetchRequestFrame) {
        let follower = fetch.replicaID >= 0 ? BrokerID(fetch.replicaID) : nil
        let session: FetchSession?
        do throws(ErrorCode) {
            session = try sessions.session(
                for: fetch, of: request.context.origin.principal, usesIDs: request.context.version >= 13,
                follower: follower)
        } catch {
            return responder.fail(request, error)
        }
        let quotaBytes = follower == nil ? connections.quotas.fetchBytesMax(on: request.connection) : nil
        let wait = FetchWait(
            request, fetch, session?.set ?? Self.set(of: fetch, follower: follower),
            sessionID: session?.id ?? 0,
            maxBytes: min(loop.broker.config.fetchMaxBytes, quotaBytes ?? .max), handler: self)
        if quotaBytes == 0 {
            authorizer?.refresh(wait)
            return respond(to: wait, FetchFound())
        }
        if let follower { followers.recordProgress(of: follower, wait) }
        resume(wait)
    }

    package func flush() {}

    private func openStream(_ request: InPlaceRequest, _ fetch: FetchRequestFrame) {
        let (connection, context) = (request.connection, request.context)
        let isAuthorized = { [authorizer] in authorizer?.mayActAsReplica(context) ?? true }
        guard context.origin.kind == .peer, isAuthorized() else {
            return responder.respondEmpty(to: request, .clusterAuthorizationFailed)
        }
        // A stream cannot move, so its connection does that first.
        connection.targetLoop = connection.client.affinity.place(
            on: loop.broker.loopLoads.preferred, from: loop.id)
        guard connection.targetLoop == nil else {
            return responder.respondEmpty(to: request, .fetchSessionIdNotFound)
        }
        responder.respondEmpty(to: request, .none)
        streams.open(
            connection, follower: BrokerID(fetch.replicaID), epoch: fetch.replicaEpoch,
            isAuthorized: isAuthorized)
    }

    private static func set(of fetch: FetchRequestFrame, follower: BrokerID?) -> FetchSet {
        let set = FetchSet(follower: follower)
        for partition in fetch.partitions { _ = set.set(partition) }
        return set
    }

    private func deny(_ request: InPlaceRequest, _ fetch: FetchRequestFrame, _ error: ErrorCode) {
        let set = Self.set(of: fetch, follower: nil)
        let wait = FetchWait(request, fetch, set, sessionID: 0, maxBytes: 0, handler: self)
        responder.respond(
            to: wait,
            with: set.takeQueue().map { FetchFound.Part(slot: $0, read: Partition.Read(error: error)) })
    }

    // MARK: - Waiting

    package var isObserving: Bool { watches.consumerCount + watches.followerCount > 0 }

    package func partitionAdvanced(_ partition: Partition) {
        if watches.hasFollowers(of: partition) { writer.wakeFollowers(loop.id.bit, of: partition) }
        if watches.consumerCount > 0 { resume(woken: watches.wakeConsumers(of: partition)) }
    }

    package func logsGrew(_ partitions: [Partition]) {
        if watches.followerCount > 0 { resume(woken: watches.wakeFollowers(of: partitions)) }
    }

    private func resume(woken waits: [FetchWait]) {
        for wait in waits {
            wait.isWoken = false
            resume(wait)
        }
    }

    /// Reads what has changed, and then responds or keeps waiting.
    func resume(_ wait: FetchWait) {
        if wait.isComplete || wait.isLookingUp { return }
        authorizer?.refresh(wait)
        wait.inlineBytesLeft = FetchWork.sliceBytes
        let found = wait.set.follower.map { followers.collect(for: $0, wait) } ?? consumers.collect(wait)
        if !found.remote.isEmpty { forwarder.forward(found, of: wait) { [unowned self] in resume(wait) } }
        if !found.lookUps.isEmpty { return lookUp(found, for: wait) }
        let isHeld = found.awaitsRemote && found.byteCount == 0
        if !isHeld && (found.isDue || loop.now >= wait.deadline) || wait.set.isEmpty
            || wait.forwarded.hasResponse
            || wait.isHurried
        {
            guard wait.forwarded.isWaiting else { return respond(to: wait, found) }
            // A client that does not wait would take an empty response for the end of a remote log.
            if wait.maxWaitMs > 0 || wait.isHurried || found.byteCount + wait.forwarded.byteCount > 0 {
                forwarder.hurry(wait)
            }
        }
        if wait.set.wait !== wait {
            (wait.set.wait, wait.connection.client.delayedRequest) = (wait, wait)
            loop.timers.cancel(wait.timer.take())
            // An expired timer would end the request with only the partitions that have loaded first.
            if !isHeld || loop.now < wait.deadline {
                wait.timer = loop.timers.schedule(at: wait.deadline) { [unowned self] in resume(wait) }
            }
        }
        if found.awaitsRemote { loop.timers.cancel(wait.recheck.take()) }
        if let time = found.recheckAt, wait.recheck == nil {
            wait.recheck = loop.timers.schedule(at: time) { [unowned self] in
                wait.recheck = nil
                resume(wait)
            }
        }
        wait.keepVerified(found)
        watches.watch(found, of: wait.set)
    }

    private func lookUp(_ found: FetchFound, for wait: FetchWait) {
        wait.set.takeBack(found)
        (wait.isLookingUp, wait.connection.client.delayedRequest) = (true, wait)
        wait.keepVerified(found)
        let work = FetchWork(found.lookUps, maxBytes: wait.maxBytes - found.bytesBeforeLookUps)
        work.run(on: loop, for: wait) { [unowned self] in
            for result in work.outcomes {
                wait.lookedUp[result.wanted.slot] = result
                if case .success(let slice?) = result.outcome { wait.verified[result.wanted.slot] = slice }
            }
            wait.isLookingUp = false
            resume(wait)
            // Otherwise two partitions could need look-ups in turn, without end.
            if !wait.isLookingUp { wait.lookedUp = [:] }
        }
    }

    private func respond(to wait: FetchWait, _ found: FetchFound) {
        if wait.set.isInSession { wait.set.moveToEnd(found.served) }
        end(wait)
        // A session keeps watching its idle partitions between requests.
        if wait.set.isInSession { watches.watch(found, of: wait.set) }
        var parts = found.parts
        if wait.forwarded.hasResponse { parts += wait.forwarded.parts(of: wait) }
        responder.respond(to: wait, with: wait.isIncremental ? parts : complete(parts, of: wait))
    }

    /// A full response has every partition, in the order of the request.
    private func complete(_ parts: [FetchFound.Part], of wait: FetchWait) -> [FetchFound.Part] {
        var positions = [Int?](repeating: nil, count: wait.set.entries.count)
        for (position, part) in parts.enumerated() { positions[part.slot] = position }
        return positions.indices.compactMap { slot in
            guard wait.set.entries[slot] != nil else { return nil }
            if let position = positions[slot] { return parts[position] }
            return FetchFound.Part(slot: slot, read: consumers.readNothing(slot, of: wait))
        }
    }

    func end(_ wait: FetchWait) {
        wait.isComplete = true
        loop.timers.cancel(wait.timer.take())
        loop.timers.cancel(wait.recheck.take())
        if wait.set.wait === wait { wait.set.wait = nil }
        if wait.connection.client.delayedRequest === wait { wait.connection.client.delayedRequest = nil }
        if !wait.set.isInSession {
            watches.removeAll(of: wait.set)
        } else {
            wait.forwarded.requeue(in: wait.set)
        }
    }
}
