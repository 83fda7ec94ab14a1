import Admin
import Client
import ClientRuntime
import Logging
import Vocabulary

/// Keeps a consumer in its group, moves partitions in and out of its `RecordBuffer`, and commits.
final class GroupThread {
    typealias Commit = (positions: AssignedPartitions.Positions, promise: Promise<Void>)

    private static let commitMs: Int64 = 1000
    private static let revocationPollMs: Int64 = 10
    private static let retryMs: Int64 = 200
    private static let closeMs: Int64 = 5000

    private let access: ClusterAccess
    private let subscription: GroupSubscription
    private let commitsAutomatically: Bool
    private let buffer: RecordBuffer
    private let inbox: Inbox<Commit>
    private let connection: ThreadConnection
    private let member: any GroupMember
    private var logger: Logger
    private var outage: OutageLog
    private var assignment: Set<TopicPartition> = []
    private var commits: [(commit: Commit, deadline: Instant)] = []
    private var isJoining: Bool = false
    private var nextCommit: Instant = now()
    private var lastRead: (serial: Int?, since: Instant) = (nil, now())

    init(
        _ access: ClusterAccess, _ subscription: GroupSubscription, isClassic: Bool,
        commitsAutomatically: Bool, _ buffer: RecordBuffer, _ inbox: Inbox<Commit>
    ) {
        (self.access, self.subscription, self.commitsAutomatically, self.buffer, self.inbox) = (
            access, subscription, commitsAutomatically, buffer, inbox
        )
        connection = ThreadConnection(access, wakeup: inbox.wakeup)
        member =
            isClassic
            ? ClassicGroupMember(subscription, connection)
            : ConsumerGroupMember(subscription, id: randomID(), connection)
        logger = access.logger
        logger[metadataKey: "group"] = "\(Escape.terminal(subscription.group))"
        outage = OutageLog(logger, "The group's coordinator is not ready; retrying.")
        // This loop retries, so that no other request holds up the heartbeats.
        connection.retryMs = Self.retryMs
        var closedAt: Instant?
        connection.checkCancellation = { [unowned self] in
            // A join can take minutes, and a member in one has nothing to commit.
            if isClassic, isJoining, inbox.isClosed { throw NeedletailError.closed }
            if inbox.isClosed { closedAt = closedAt ?? now() }
            if now().milliseconds(since: closedAt ?? now()) > Self.closeMs { throw NeedletailError.closed }
        }
    }

    func run() {
        while !inbox.isClosed {
            commits += inbox.take().map { ($0, now().adding(milliseconds: access.settings.requestTimeoutMs)) }
            do {
                connection.idle(until: try advance())
                outage.update(nil)
            } catch {
                retry(after: NeedletailError(error, about: "group \(subscription.group)"))
            }
        }
        for commit in commits.map(\.commit) + inbox.take() { commit.promise.fail(NeedletailError.closed) }
        connection.retryMs = Self.closeMs
        connection.dropAbandonedRequests()
        do {
            try commitProcessed()
            try member.leave()
        } catch {
            logger.warning(
                "Cannot commit and leave the group; the last records may be read again.",
                metadata: ["reason": "\(error)"])
        }
        dropAll()
    }

    private func retry(after error: NeedletailError) {
        let isTemporary =
            [.unavailable, .notFound, .closed].contains(error.kind)
            && error.code != Int(ErrorCode.groupIdNotFound.rawValue)
        if isTemporary { outage.update(error.description) } else { buffer.report(error) }
        for (commit, deadline) in commits where !isTemporary || now() >= deadline {
            commit.promise.fail(error)
        }
        commits.removeAll(where: \.commit.promise.isComplete)
        let limit = now().adding(milliseconds: isTemporary ? Self.retryMs : Self.commitMs)
        while now() < limit, !inbox.isClosed { connection.idle(until: limit) }
    }

    /// - Returns: when to call it again.
    private func advance() throws -> Instant {
        let isStuck = try leaveIfStuck()
        if !isStuck { try heartbeat() }
        while let (positions, promise) = commits.first?.commit {
            if let refusal = try commit(positions) { promise.fail(refusal) } else { promise.succeed(()) }
            commits.removeFirst()
        }
        let (hasRevoked, holdsRevoked) = buffer.withPartitions { ($0.hasRevoked, $0.holdsRevoked) }
        let releases = hasRevoked && !holdsRevoked
        if releases || now() >= nextCommit { try commitProcessed() }
        if releases { buffer.withPartitions { $0.dropRevoked() } }
        if case let places = buffer.withPartitions({ $0.awaitingCommitted }), !places.isEmpty {
            let offsets = try GroupOperations(connection).committed(subscription.group, stable: places)
            buffer.withPartitions { $0.resolve(places, committed: offsets) }
        }
        if isStuck { return nextCommit }
        if holdsRevoked { return now().adding(milliseconds: Self.revocationPollMs) }
        return member.awaitsAdoption ? now() : min(member.nextHeartbeat, nextCommit)
    }

    private func heartbeat() throws {
        let isAdopted = member.assignment == assignment && !buffer.withPartitions { $0.hasRevoked }
        guard member.isDue(at: now(), isAdopted: isAdopted) else { return }
        isJoining = isAdopted && member.awaitsAdoption
        defer { isJoining = false }
        if try !member.heartbeat(isAdopted: isAdopted) {
            logger.warning(
                "The member was removed from the group; joining again. Uncommitted records are read again.")
            dropAll()
        }
        if exchange(&assignment, with: member.assignment) != assignment {
            logger.debug("The assignment has changed.", metadata: ["partitions": "\(assignment.sorted())"])
        }
        buffer.withPartitions {
            $0.member = member.identity
            $0.assign(assignment)
        }
    }

    private func leaveIfStuck() throws -> Bool {
        let serial = buffer.readSerial
        if serial == nil || serial != lastRead.serial { lastRead = (serial, now()) }
        guard now().milliseconds(since: lastRead.since) > subscription.rebalanceTimeoutMs else {
            return false
        }
        if member.identity.epoch > 0 {
            logger.warning(
                "The application did not read within processingTimeout; leaving the group until the next read."
            )
            try commitProcessed()
            dropAll()
            try member.leave()
        }
        return true
    }

    private func dropAll() {
        assignment = []
        buffer.withPartitions {
            $0.assign([])
            $0.dropRevoked()
        }
    }

    private func commitProcessed() throws {
        nextCommit = now().adding(milliseconds: Self.commitMs)
        guard commitsAutomatically,
            let refusal = try commit(buffer.withPartitions { $0.uncommitted(includesHeld: false) })
        else { return }
        if refusal.kind != .conflict { buffer.report(refusal) }
        logger.warning(
            "The commit was refused; records may be read again.", metadata: ["reason": "\(refusal)"])
    }

    /// - Returns: a refusal that a retry does not cure.
    private func commit(_ positions: AssignedPartitions.Positions) throws -> NeedletailError? {
        let (offsets, ids) = buffer.withPartitions { ($0.stillAssigned(positions), $0.topicIDs) }
        let results =
            offsets.isEmpty
            ? []
            : try GroupOperations(connection).commit(
                offsets, for: subscription.group, member: member.identity, topicIDs: ids)
        let stored = Set(results.filter { $0.error == .none }.map(\.place))
        buffer.withPartitions { $0.didCommit($0.stillAssigned(positions).filter { stored.contains($0.key) }) }
        // A deleted topic needs no offsets.
        guard
            let (place, code) = results.first(where: {
                ![.none, .unknownTopicOrPartition, .unknownTopicId].contains($0.error)
            })
        else {
            return offsets.count < positions.count
                ? NeedletailError(.conflict, "a partition has moved to another member") : nil
        }
        let error = NeedletailError(ClientError.broker(code, nil), about: "\(place)")
        if error.kind == .unavailable { throw error }
        return error
    }
}
