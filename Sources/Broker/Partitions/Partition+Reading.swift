package import CommitLog
package import Metadata
import Ports
package import Vocabulary

/// Readers take only the state's lock and the log reader's. A writer that waits for the disk holds neither.
extension Partition {
    package enum Isolation: Sendable { case readUncommitted, readCommitted, logEnd }

    package struct Read: Sendable {
        package var error: ErrorCode = .none
        package var message = ""
        package var slice: LogSlice? { didSet { if let slice { aborted = slice.aborted } } }
        /// What readers of committed records are to skip.
        package var aborted: [AbortedTransaction] = []
        /// Only the files can tell what may be read: to be run, and its slice put in place.
        @Indirect package var lookUp: LogLookUp?
        package var highWatermark: Offset = -1
        package var lastStableOffset: Offset = -1
        package var startOffset: Offset = -1
        /// Records below may be read by who asked.
        package var bound: Offset = -1
        /// The consumer is better served there.
        package var preferredReplica = BrokerID.none
        /// What lies there makes no sense.
        package var isDamaged = false
        /// The records are in the bucket: see `TieredReader`.
        package var isRemote = false
        /// For followers.
        package var removals: RemovalNotice?
        /// Set when the reader's last epoch is not ours: where the common history ends (KIP-595).
        package var diverging: (epoch: LeaderEpoch, endOffset: Offset)?

        @inline(__always)
        package init() {}

        package init(error: ErrorCode, message: String = "") {
            self.error = error
            self.message = message
        }

        /// What a look-up came to.
        package mutating func found(_ outcome: Result<LogSlice?, LogError>) {
            lookUp = nil
            switch outcome {
            case .success(let found): slice = found
            case .failure(.offsetOutOfRange(_, let start, _)): (error, startOffset) = (.offsetOutOfRange, start)
            // The log was cut or began anew meanwhile: the client asks again, and finds it as it is.
            case .failure(.stale): error = .notLeaderOrFollower
            case .failure(let failure):
                (error, message) = (.kafkaStorageError, "\(failure)")
                if case .corrupted = failure { isDamaged = true }
                if case .disk(let cause) = failure, case .io = cause.reason { isDamaged = true }
            }
        }
    }

    /// Whole batches from `offset`, below what the reader may see. Looks only into memory.
    package func read(
        from offset: Offset, maxBytes: Int, minOneBatch: Bool, isolation: Isolation,
        currentEpoch: LeaderEpoch, lastFetchedEpoch: LeaderEpoch = .unknown, followerWillDo: Bool = false,
        requiresISR: Bool = false
    ) -> Read {
        let (error, reader, leaderEpoch, highWatermark, hasRemoteLog) = withReader { state, reader in
            let allowsFollower = followerWillDo && (state.membership.isInSync || !requiresISR)
            return (state.error(id, epoch: currentEpoch, allowsFollower: allowsFollower), reader, state.leaderEpoch, state.highWatermark, state.tier.isUsed)
        }
        var read = Read()
        read.highWatermark = highWatermark
        if let error {
            read = Read(error: error.code, message: error.message)
        } else {
            guard let reader else { invariantFailed("the leader replica of \(id) has no log") }
            readLocal(into: &read, reader, leaderEpoch, offset, maxBytes, minOneBatch, isolation, lastFetchedEpoch)
        }
        // Followers replicate the local log only.
        if hasRemoteLog || read.error == .offsetOutOfRange, isolation != .logEnd { includeRemoteLog(in: &read, from: offset, currentEpoch) }
        return consume read
    }

    private func includeRemoteLog(in read: inout Read, from offset: Offset, _ currentEpoch: LeaderEpoch) {
        let tier = tier.state
        if let log = logBeingRestored(currentEpoch: currentEpoch), offset < log.manifest?.stableEnd ?? 0 {
            read = Read()
            (read.highWatermark, read.lastStableOffset, read.startOffset) = (log.requiredEnd, log.requiredEnd, log.requiredEnd)
        }
        guard case let localStart = read.startOffset, localStart >= 0 else { return }
        read.startOffset = tier.logStart(local: localStart)
        if offset < read.startOffset {
            (read.error, read.slice, read.lookUp) = (.offsetOutOfRange, nil, nil)
        } else if offset < localStart {
            (read.error, read.isRemote, read.bound) = (.none, true, localStart)
        }
    }

    /// The remote log, while this broker is elected and still downloads it.
    package func logBeingRestored(currentEpoch: LeaderEpoch) -> RemoteLogState? {
        withState {
            $0.tier.isRestoring && !$0.isOffline && !$0.isSuspended && (currentEpoch == .unknown || currentEpoch == $0.leaderEpoch) ? $0.tier.log : nil
        }
    }

    @inline(__always)
    private func readLocal(
        into read: inout Read, _ reader: LogReader, _ leaderEpoch: LeaderEpoch, _ offset: Offset, _ maxBytes: Int, _ minOneBatch: Bool,
        _ isolation: Isolation, _ lastFetchedEpoch: LeaderEpoch
    ) {
        let highWatermark = read.highWatermark
        read.lastStableOffset = reader.lastStableOffset(highWatermark: highWatermark)
        read.startOffset = reader.startOffset
        let end = reader.endOffset
        switch Self.agreement(of: reader, leaderEpoch, with: lastFetchedEpoch, upTo: offset) {
        case .same: break
        case .diverging(let epoch, let end):
            read.diverging = (epoch, end)
            return
        case .none:
            read.error = .offsetOutOfRange
            // Retention may just have moved it. An older one would tell a follower to truncate committed records.
            read.startOffset = reader.startOffset
            return
        }
        let bound = switch isolation {
        case .logEnd: end
        case .readUncommitted: highWatermark
        case .readCommitted: read.lastStableOffset
        }
        read.bound = bound
        defer { if isolation == .logEnd { addRemovalNotice(to: &read, reader, leaderEpoch) } }
        guard offset < bound, maxBytes > 0 || minOneBatch else { return }
        do throws(LogError) {
            switch try reader.locate(
                from: offset, maxBytes: maxBytes, bound: bound, minOneBatch: minOneBatch, tellsAborted: isolation == .readCommitted,
                skipsUnreadable: isolation != .logEnd, verifies: isolation != .logEnd,
                // What a follower has missed may have been on the disk for long, and it cannot tell a corrupt offset from a gap.
                checksEnd: isolation == .logEnd && offset < highWatermark)
            {
            case .nothing: break
            case .slice(let slice): read.slice = slice
            case .lookUp(let lookUp): read.lookUp = lookUp
            }
        } catch {
            read.found(.failure(error))
        }
    }

    /// Runs after locating the records, so that the mark is not older than they are. Fails the read in a new leader epoch, because
    /// the follower's log was compared with the previous one.
    private func addRemovalNotice(to read: inout Read, _ reader: LogReader, _ epoch: LeaderEpoch) {
        let mark = reader.removalMark
        if let replicated = withState({ $0.leaderEpoch == epoch ? $0.announceReplicatedOffset(removed: mark.offset) : nil }) {
            read.removals = RemovalNotice(mark: mark, replicated: replicated)
        } else {
            read = Read(error: .notLeaderOrFollower, message: "the leader of \(id) has changed")
        }
    }

    enum Agreement {
        case same
        /// Their histories part there (KIP-595).
        case diverging(epoch: LeaderEpoch, endOffset: Offset)
        /// There is nothing in common to go back to.
        case none
    }

    /// Whether a reader that has everything up to `offset`, the last of it from `epoch`, has the same as this log.
    static func agreement(
        of reader: LogReader, _ leaderEpoch: LeaderEpoch, with epoch: LeaderEpoch, upTo offset: Offset
    ) -> Agreement {
        guard offset >= reader.startOffset else { return .none }
        if epoch == .unknown || Canary.ignoresHistories.isChosen { return offset <= reader.endOffset ? .same : .none }
        guard let (common, end) = reader.history.endOffset(of: epoch, leaderEpoch: leaderEpoch) else { return .none }
        return common == epoch && end >= offset ? .same : .diverging(epoch: common, endOffset: end)
    }

    /// What ListOffsets asks: where the log begins and how far it may be read, and the reader for look-ups by time.
    package struct Bounds: Sendable {
        package let startOffset: Offset
        package let highWatermark: Offset
        package let leaderEpoch: LeaderEpoch
        package let reader: LogReader
        /// As far as readers of committed records get.
        package var lastStableOffset: Offset { reader.lastStableOffset(highWatermark: highWatermark) }
        /// The high watermark may be behind what earlier leaders showed.
        package let isBehindItsPast: Bool
    }

    package func bounds(currentEpoch: LeaderEpoch, followerWillDo: Bool = false) throws(Failure) -> Bounds {
        let outcome: Result<Bounds, Failure> = withReader { state, reader in
            if let refusal = state.error(id, epoch: currentEpoch, allowsFollower: followerWillDo) {
                // A follower reports a wrong epoch first, which tells the client whose metadata is stale (KIP-320).
                return .failure(state.error(id, epoch: currentEpoch, allowsFollower: true) ?? refusal)
            }
            guard let reader else { invariantFailed("the leader replica of \(id) has no log") }
            return .success(
                Bounds(
                    startOffset: state.tier.logStart(local: reader.startOffset), highWatermark: state.highWatermark,
                    leaderEpoch: state.leaderEpoch, reader: reader, isBehindItsPast: state.leader?.isBehindItsPast ?? false))
        }
        return try outcome.get()
    }

    // MARK: - Leader epochs

    /// Where a leader's epoch ended here; nil when nothing is known of it (KIP-279).
    package func endOffset(
        of epoch: LeaderEpoch, currentEpoch: LeaderEpoch
    ) throws(Failure) -> (epoch: LeaderEpoch, offset: Offset)? {
        let bounds = try bounds(currentEpoch: currentEpoch)
        return bounds.reader.history.endOffset(of: epoch, leaderEpoch: bounds.leaderEpoch)
    }
}

extension Partition.Bounds {
    /// The epoch of the first record, or of the one that will be it.
    package var startEpoch: LeaderEpoch { epoch(at: startOffset) }

    package func epoch(at offset: Offset) -> LeaderEpoch {
        let history = reader.history
        return offset < history.endOffset ? history.epoch(at: offset) ?? .unknown : leaderEpoch
    }
}

extension LogHistory {
    /// Kafka's leader notes its own epoch when it takes over; here the log has it from the first batch on, and until then it begins
    /// where the log ends.
    fileprivate func endOffset(of epoch: LeaderEpoch, leaderEpoch: LeaderEpoch) -> (epoch: LeaderEpoch, offset: Offset)? {
        if let found = endOffset(of: epoch) { return found }
        guard epoch.value >= 0, epoch <= leaderEpoch else { return nil }
        return (epoch == leaderEpoch ? epoch : latestEpoch ?? epoch, endOffset)
    }
}
