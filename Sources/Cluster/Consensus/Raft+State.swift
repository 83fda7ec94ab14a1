package import Vocabulary

/// What can be seen from outside.
extension Raft {
    package var logStart: Offset { log.start.end }
    package var logEnd: Offset { log.end.end }
    package var lastPosition: LogPosition { log.end }

    /// The position that ends at `offset`, for the id of a snapshot; nil when the log does not hold it.
    package func position(at offset: Offset) -> LogPosition? { log.position(at: offset) }

    /// How far the replicas are, the leader first. Only a leader knows.
    package var replicas: [ReplicaStatus] {
        guard role == .leader else { return [] }
        let mine = ReplicaStatus(
            key: me, isVoter: isVoter, logEnd: logEnd, lastHeard: now, lastCaughtUp: now,
            snapshotReceived: nil)
        return [mine]
            + office.replicas.map { replica in
                var received: Int64?
                if case .snapshot(let transfer) = replica.mode { received = transfer.position }
                return ReplicaStatus(
                    key: replica.key, isVoter: voters.contains(replica.key), logEnd: replica.match,
                    lastHeard: replica.lastHeard, lastCaughtUp: replica.caughtUpAt, snapshotReceived: received
                )
            }
    }

    /// The log should begin here at the latest: replicas that are alive get entries from there on, now or when the snapshot
    /// that they get is through. A host that must have the room may cut more: they get a newer snapshot then.
    package var neededFrom: Offset {
        var needed = log.end.end
        for replica in office.replicas where isHeard(replica) {
            needed = min(needed, replica.next, replica.match == 0 ? replica.next : replica.match)
        }
        return max(needed, log.start.end)
    }

    /// Snapshots that are on their way to a replica: their files are to be kept.
    package var snapshotsInUse: [SnapshotID] {
        office.replicas.compactMap { replica in
            if case .snapshot(let transfer) = replica.mode { transfer.snapshot } else { nil }
        }
    }

    /// What must hold after every step. O(n): for tests and simulations.
    package func checkInvariants() {
        invariant(
            log.start.end <= snapshot.end, "the log starts at \(log.start), after its snapshot \(snapshot)")
        invariant(
            snapshot.end <= committed,
            "snapshot \(snapshot) is after the commit offset \(committed)")
        invariant(committed <= log.end.end, "committed up to \(committed), the log ends at \(log.end)")
        invariant(durableEnd <= log.end.end, "durable up to \(durableEnd), the log ends at \(log.end)")
        invariant(durableEnd >= snapshot.end, "durable up to \(durableEnd), the snapshot is \(snapshot)")
        invariant(log.position(at: snapshot.end) == snapshot, "snapshot \(snapshot) does not match the log")
        invariant(log.end.term <= term, "entries of term \(log.end.term) in term \(term)")
        for (a, b) in zip(log.runs, log.runs.dropFirst()) {
            invariant(a.end < b.end, "offsets of runs \(a), \(b) do not increase")
            invariant(a.term < b.term, "terms of runs \(a), \(b) do not increase")
        }
        for (a, b) in zip(voterSets, voterSets.dropFirst()) {
            invariant(a.offset < b.offset, "voter sets at \(a.offset), \(b.offset) are out of order")
        }
        if let last = voterSets.last {
            invariant(last.offset < log.end.end, "a voter set at \(last.offset), the log ends at \(log.end)")
        }
        switch role {
        case .leader:
            invariant(leader == me, "a leader that follows \(String(describing: leader))")
            invariant(hardState.owes == nil, "the leader has not recovered its lost entries up to \(String(describing: hardState.owes))")
            for replica in office.replicas { checkInvariants(of: replica) }
        case .follower:
            invariant(leader != me, "a follower follows itself")
        case .preCandidate, .candidate:
            invariant(leader == nil, "a \(role) follows \(String(describing: leader))")
        }
        if role != .leader { invariant(office.replicas.isEmpty, "a \(role) has replication state") }
        if role != .leader, canStand { invariant(electionDeadline < .distantFuture, "an eligible voter has no election deadline") }
    }

    private func checkInvariants(of replica: Progress) {
        invariant(
            replica.match <= replica.next, "\(replica.key): match offset \(replica.match) is after next offset \(replica.next)")
        invariant(
            replica.next <= log.end.end,
            "\(replica.key): next offset \(replica.next) is after the log end \(log.end)")
        invariant(
            replica.inFlight.count <= config.appendsInFlightMax,
            "too many appends in flight: \(replica.inFlight.count)")
        if !replica.isGettingSnapshot {
            invariant(
                log.position(at: replica.next) != nil,
                "\(replica.key): next offset \(replica.next) is before the log start \(log.start)")
        }
    }
}
