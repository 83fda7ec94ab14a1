import Client
import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary
import Wire

/// What this loop copies from other brokers.
struct Followings {
    /// Each leader has two: who catches up takes long answers, and reads that wait for its disk, and must not hold up what others wait for.
    fileprivate struct Lane: Hashable {
        let leader: BrokerID
        let catchesUp: Bool
    }
    fileprivate var sessions = [Lane: LeaderSession]()
    fileprivate var lanes = [TopicIDPartition: Lane]()
    fileprivate var stirred: [LeaderSession] = []
    fileprivate var stalls = ReplicationStalls()

    /// The session may have something to ask.
    fileprivate mutating func stir(_ session: LeaderSession) {
        if session.isStirred { return }
        session.isStirred = true
        stirred.append(session)
    }

    fileprivate mutating func takeStirred() -> [LeaderSession] {
        if stirred.isEmpty { return [] }
        for session in stirred { session.isStirred = false }
        defer { stirred = [] }
        return stirred
    }

    func session(of key: TopicIDPartition) -> LeaderSession? { lanes[key].flatMap { sessions[$0] } }

    fileprivate mutating func add(_ partition: Partition, leaderEpoch: LeaderEpoch, in lane: Lane) {
        let session = sessions[lane] ?? LeaderSession(leader: lane.leader, catchesUp: lane.catchesUp)
        sessions[lane] = session
        lanes[partition.key] = lane
        session.add(partition, leaderEpoch: leaderEpoch)
        stir(session)
    }

    fileprivate mutating func remove(_ key: TopicIDPartition) {
        guard let session = session(of: key) else { return }
        session.remove(key)
        lanes[key] = nil
        stalls.clear(.partition(key))
        stir(session)
    }

    /// It has caught up: others wait for it from now on, or soon.
    fileprivate mutating func promote(_ copy: LeaderSession.Copy, _ leader: BrokerID) {
        remove(copy.partition.key)
        add(copy.partition, leaderEpoch: copy.leaderEpoch, in: Lane(leader: leader, catchesUp: false))
    }
}

extension DataLoop {
    /// These partitions have other leaders than before, or none.
    func follow(_ partitions: [Partition]) {
        for partition in partitions {
            followings.remove(partition.key)
            guard let place = partition.place else { continue }
            let lane = Followings.Lane(leader: place.leader, catchesUp: !isInSync(broker.config.nodeID, partition.key))
            followings.add(partition, leaderEpoch: place.leaderEpoch, in: lane)
        }
    }

    /// Sends what leaders are to be asked. To be called at the end of a turn, so that one request tells all of it.
    /// - Returns: whether there was anything.
    func fetchFromLeaders() -> Bool {
        let stirred = followings.takeStirred()
        if stirred.isEmpty { return false }
        let own = broker.config.nodeID
        let epoch = topology.image.brokers[own]?.epoch ?? -1
        for session in stirred {
            while let (call, number) = session.nextRequest(by: own, epoch: epoch, loop: id) {
                let lane = PeerLane(broker: session.leader, client: session.catchesUp ? .max - 1 : 0)
                let deadline = now.instant.adding(milliseconds: Int64(call.limits.waitMs) + Self.answerMs)
                peers.ask(.replicaFetch(session, number), call, on: lane, by: deadline, now: now.instant)
            }
        }
        return true
    }

    /// More of a copy is on stable storage.
    func copyAdvanced(_ partition: Partition) {
        guard let session = followings.session(of: partition.key) else { return }
        session.durableMoved(partition.key)
        followings.stir(session)
    }

    // MARK: - Answers

    func fetchedFromLeader(_ session: LeaderSession, _ number: Int, _ frame: UnsafeRawBufferPointer, _ bodyAt: Int, version: Int16) {
        var parts: [FetchedPartition] = []
        var at = bodyAt
        do throws(WireError) {
            let head = try walkFetchResponse(frame.bytes, &at, version: version) { parts.append($0) }
            followings.stir(session)
            if head.error == .none { followings.stalls.clear(.leader(session.leader)) } else { noteStall(of: session, head.error.name) }
            guard session.answered(number, head.error, sessionID: head.sessionID) else { return }
        } catch {
            log(.error, "Received a malformed Fetch response from the leader.", [("leader", "\(session.leader)"), ("reason", "\(error)")])
            return leaderFailed(session, number, "\(error)")
        }
        for part in parts {
            let key = TopicIDPartition(topic: part.topicID, partition: part.index)
            guard let copy = session.copy(key, answeredBy: number) else { continue }
            take(part, frame, copy, session)
        }
    }

    /// The connection is gone, or there is none.
    func leaderFailed(_ session: LeaderSession, _ number: Int, _ reason: String) {
        noteStall(of: session, reason)
        if session.answered(number, .networkException, sessionID: 0) { return }
        followings.stir(session)
    }

    private func take(_ part: FetchedPartition, _ frame: UnsafeRawBufferPointer, _ copy: LeaderSession.Copy, _ session: LeaderSession) {
        let partition = copy.partition
        if let diverging = part.diverging {
            return adjust(.cut(to: diverging.endOffset, epoch: diverging.epoch), copy, session)
        }
        switch part.error {
        case .none: break
        case .offsetOutOfRange where part.logStartOffset >= 0: return adjust(.beginAnew(at: part.logStartOffset), copy, session)
        default: return pause(copy, session, part.error.name)
        }
        let records = UnsafeRawBufferPointer(rebasing: frame[part.records])
        guard let place = partition.place(toldReplicated: part.removals.replicated), place.leaderEpoch == copy.leaderEpoch else { return }
        // The last blocks are the broker's own.
        let isFull = partition.disk.standing == .full || partition.disk.available < broker.config.diskMinFreeBytes
        if isFull, !records.isEmpty { return pause(copy, session, "the log directory is full") }
        if let adjustment = part.adjustment(for: place, records: records, storesRemovals: topology.image.metadataVersion >= .coordinatedCompaction) {
            return adjust(adjustment, copy, session)
        }
        if records.isEmpty {
            session.leaderStarts(partition.key, at: part.logStartOffset)
            wake(partition.follow(highWatermark: part.highWatermark, epoch: copy.leaderEpoch), for: partition)
        } else {
            let appended = partition.append(
                fetched: records, epoch: copy.leaderEpoch, highWatermark: part.highWatermark, catchesUp: session.catchesUp, loop: id, now: now.timestamp)
            counters.copiedBytes += UInt64(records.count)
            if let failure = appended.failure {
                if let error = failure.diskError {
                    diskFailed(partition.disk, error)
                } else if failure.code == .kafkaStorageError {
                    session.suspect(partition.key)
                }
                return pause(copy, session, failure.message)
            }
            carryOut(appended, on: partition, byteCount: records.count)
            if isThrottled(partition) {
                session.hold(partition.key)
                broker.throttles.follower.charge(records.count, at: now.instant)
                copyGoesOn(partition, copy.leaderEpoch)
            } else {
                session.wantsMore(partition.key)
            }
        }
        followings.stalls.clear(.partition(partition.key))
        // Also before an adjustment: on an idle partition this is the last response, and the records still need an fsync.
        if session.catchesUp { session.setCaughtUp(partition.key, partition.logEnd >= part.highWatermark) }
        if part.logStartOffset > place.startOffset { return adjust(.beginAt(part.logStartOffset), copy, session) }
        joinIfCaughtUp(partition.key, session)
    }

    /// It is in sync once all of it is on stable storage, and others wait for it from then on. One that is held waits for its throttle first.
    private func joinIfCaughtUp(_ key: TopicIDPartition, _ session: LeaderSession) {
        guard session.catchesUp, let copy = session.copies[key], copy.hasCaughtUp, !copy.isHeld else { return }
        followings.promote(copy, session.leader)
        requestSync(ofCopy: copy.partition)
    }

    private func requestSync(ofCopy partition: Partition) {
        do throws(DiskError) {
            if let sync = try partition.requestSync(loop: id) { emit(.sync(sync)) }
        } catch {
            diskFailed(partition.disk, error)
        }
    }

    /// One that catches up may have to do so slowly (KIP-73).
    private func isThrottled(_ partition: Partition) -> Bool {
        guard broker.throttles.follower.isLimited, let config = topology.topic(id: partition.topicID)?.config else { return false }
        return config.throttledFollowers.contains(partition.id.partition, on: broker.config.nodeID)
            && !isInSync(broker.config.nodeID, partition.key)
    }

    /// Others wait for it as soon as it is in sync: so it is not held back for longer at a time.
    private static let throttledMaxMs: Int64 = 100

    /// As the controller has it.
    func isInSync(_ broker: BrokerID, _ key: TopicIDPartition) -> Bool { topology.image.partitions[key]?.isr.contains(broker) ?? false }

    /// Tries again soon: the leader may not know yet that it is, or the disk may be full.
    private func pause(_ copy: LeaderSession.Copy, _ session: LeaderSession, _ why: String) {
        session.hold(copy.partition.key)
        noteStall(of: copy.partition, session, why)
        log(
            .debug, "Paused replication of a partition.",
            [("topic", copy.partition.id.topic), ("partition", String(copy.partition.id.partition)), ("reason", why)])
        let isFull = copy.partition.disk.standing == .full || copy.partition.disk.available < broker.config.diskMinFreeBytes
        let pauseMs = isFull ? Self.fullPauseMs : Self.copyPauseMs
        _ = timers.set(now.instant.adding(milliseconds: pauseMs), .copyGoesOn(copy.partition, copy.leaderEpoch))
    }

    private func noteStall(of partition: Partition, _ session: LeaderSession, _ reason: @autoclosure () -> String) {
        guard let stalledMs = followings.stalls.failed(.partition(partition.key), at: now.instant) else { return }
        log(
            .warning, "A follower makes no progress.",
            [
                ("topic", partition.id.topic), ("partition", "\(partition.id.partition)"), ("leader", "\(session.leader)"),
                ("log.end.offset", "\(partition.logEnd)"), ("stalled.ms", "\(stalledMs)"), ("reason", reason()),
            ])
    }

    private func noteStall(of session: LeaderSession, _ reason: String) {
        guard !session.copies.isEmpty, let stalledMs = followings.stalls.failed(.leader(session.leader), at: now.instant) else { return }
        log(
            .warning, "Followers cannot fetch from their leader.",
            [("leader", "\(session.leader)"), ("partitions", "\(session.copies.count)"), ("stalled.ms", "\(stalledMs)"), ("reason", reason)])
    }

    private static let copyPauseMs: Int64 = 50
    /// Whatever the leader sends meanwhile would be sent in vain.
    private static let fullPauseMs: Int64 = 2000

    func copyGoesOn(_ partition: Partition, _ leaderEpoch: LeaderEpoch) {
        guard let session = followings.session(of: partition.key), session.copies[partition.key]?.leaderEpoch == leaderEpoch
        else { return }
        if isThrottled(partition), let free = broker.throttles.follower.nextFree(after: now.instant) {
            let next = min(free, now.instant.adding(milliseconds: Self.throttledMaxMs))
            _ = timers.set(next, .copyGoesOn(partition, leaderEpoch))
            return
        }
        session.wantsMore(partition.key)
        followings.stir(session)
        joinIfCaughtUp(partition.key, session)
    }

    // MARK: - Bringing a log in line

    private func adjust(_ adjustment: Partition.Adjustment, _ copy: LeaderSession.Copy, _ session: LeaderSession) {
        session.hold(copy.partition.key)
        noteStall(of: copy.partition, session, adjustment.stallReason)
        let work = LogAdjustment(
            copy.partition, adjustment, leaderEpoch: copy.leaderEpoch,
            keepsCommitted: topology.image.metadataVersion >= .verifiedStorage, now: now.timestamp)
        emit(.work(WorkRequest(work, for: nil, loop: id)))
    }

    func adjusted(_ work: LogAdjustment) {
        let partition = work.partition
        var hasChanged = false
        switch work.outcome {
        case .success(let adjusted?):
            hasChanged = adjusted.hasChanged
            wake(adjusted.wake, for: partition)
            if case .restart = work.adjustment { requestSync(ofCopy: partition) }
            if case .copy(let source, _, _) = work.adjustment, hasChanged, let before = work.before, before.startOffset < before.end {
                counters.replicasRecopied += 1
                log(
                    .warning, "A replica may have missed tombstones or transaction markers; copying its log again.",
                    [
                        ("topic", partition.id.topic), ("partition", "\(partition.id.partition)"), ("leader", "\(source.broker)"),
                        ("log.end.offset", "\(before.end)"), ("removed.below.offset", "\(source.mark.offset)"),
                    ])
            }
            guard let truncation = adjusted.truncation else { break }
            emit(.log(truncation.logLine(of: partition.id)))
            if truncation.isRefused {
                // Replication stays on hold until the controller has begun another leader epoch.
                counters.truncationsRefused += 1
                return emit(.post(.control(.truncationRefused(partition, work.leaderEpoch))))
            }
            counters.committedRecordsTruncated += UInt64(truncation.committedCount)
            counters.possiblyCommittedRecordsTruncated += UInt64(clamping: truncation.possiblyCommittedCount)
        case .success(nil), nil: break
        case .failure(let failure):
            log(
                .error, "Failed to truncate or reset a log to match the leader.",
                [("topic", partition.id.topic), ("partition", String(partition.id.partition)), ("reason", failure.message)])
            if let error = failure.diskError { diskFailed(partition.disk, error) }
        }
        if hasChanged { return copyGoesOn(partition, work.leaderEpoch) }
        // The leader would say the same again at once.
        _ = timers.set(now.instant.adding(milliseconds: Self.copyPauseMs), .copyGoesOn(partition, work.leaderEpoch))
    }
}
