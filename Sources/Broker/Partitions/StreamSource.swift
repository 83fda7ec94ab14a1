package import CommitLog
package import Vocabulary

/// The leader's end of one partition in a replication stream. It serves only an in-sync follower in one leader epoch,
/// and only while the follower has nothing to do but append. Everything else needs Fetch.
package struct StreamSource {
    /// What the follower has learned from its last Fetch response, and has adjusted its log to.
    package struct Terms {
        package let epoch: LeaderEpoch
        package let logStart: Offset
        package let removals: RemovalHistory.Mark

        package init(epoch: LeaderEpoch, logStart: Offset, removals: RemovalHistory.Mark) {
            (self.epoch, self.logStart, self.removals) = (epoch, logStart, removals)
        }
    }

    package struct Progress: Equatable, Sendable {
        package let highWatermark: Offset
        /// Every assigned replica has the records below this offset.
        package let replicated: Offset

        package init(highWatermark: Offset, replicated: Offset) {
            (self.highWatermark, self.replicated) = (highWatermark, replicated)
        }
    }

    package let partition: Partition
    private let follower: BrokerID
    private let terms: Terms
    /// The first offset that has not been sent.
    package private(set) var next: Offset
    /// As of the last `read`.
    package private(set) var progress: Progress = Progress(highWatermark: -1, replicated: -1)
    package private(set) var hasMore: Bool = false

    /// Fails unless the follower's log is a prefix of this one.
    package init?(
        _ partition: Partition, follower: BrokerID, terms: Terms, end: Offset, lastEpoch: LeaderEpoch
    ) {
        (self.partition, self.follower, self.terms, next) = (partition, follower, terms, end)
        let isPrefix = partition.withReader { state, reader in
            guard state.streams(to: follower, in: terms.epoch), let reader,
                case .same = Partition.agreement(of: reader, terms.epoch, with: lastEpoch, upTo: end)
            else { return false }
            return true
        }
        if !isPrefix { return nil }
    }

    /// Finds the next records without waiting for the disk, and has `loop` woken when more arrive.
    /// - Parameter awaitsCommit: also wake it when the high watermark moves.
    /// - Returns: false if the partition must return to Fetch.
    package mutating func read(
        into slice: inout LogSlice?, maxBytes: Int, waking loop: LoopID, awaitsCommit: Bool
    ) -> Bool {
        var end = next
        let located = partition.withReader { [follower, terms, next] state, reader -> LogReader.Located? in
            guard state.streams(to: follower, in: terms.epoch), let reader else { return nil }
            state.awaitAppend(by: loop, orCommit: awaitsCommit)
            end = reader.endOffset
            let located =
                next < end
                ? try? reader.locate(from: next, maxBytes: maxBytes, bound: end, minOneBatch: true) : .nothing
            // After locating the records, so that the mark is not older than they are.
            guard reader.removalMark == terms.removals, reader.startOffset == terms.logStart,
                let replicated = state.announceReplicatedOffset(removed: terms.removals.offset)
            else { return nil }
            progress = Progress(highWatermark: state.highWatermark, replicated: replicated)
            return located
        }
        hasMore = false
        switch located {
        case nil: return false
        case .nothing: return next == end
        case .slice(let found): slice = found
        case .lookUp(var lookUp):
            lookUp.findsNextOffset = true
            slice = try? lookUp.run(mayWait: false)
        }
        guard let after = slice?.nextOffset else { return false }
        (next, hasMore) = (after, after < end)
        return true
    }

    /// `mutating` only saves the caller a copy.
    /// - Returns: the loops to wake, or nil if the partition must return to Fetch.
    package mutating func acknowledge(_ report: FollowerReport, at now: Instant) -> UInt64? {
        guard report.durable <= report.end, report.end <= next else { return nil }
        return partition.withState { [follower, terms] state in
            guard state.isLed, state.leaderEpoch == terms.epoch,
                let isNewest = state.leader?.isNewest(report, of: follower)
            else { return nil }
            // The partition may have returned to Fetch, whose newer report came first on its own connection.
            guard isNewest else { return 0 }
            return state.step(.reported(by: follower, report, at: now))
        }
    }
}

extension ReplicaState {
    fileprivate func streams(to follower: BrokerID, in epoch: LeaderEpoch) -> Bool {
        isLed && leaderEpoch == epoch && leader?.isInSync(follower) == true
    }
}

extension LeaderReplica {
    /// Nil for a follower outside the ISR. One call, because each access to the leader's state copies it.
    fileprivate func isNewest(_ report: FollowerReport, of follower: BrokerID) -> Bool? {
        isInSync(follower) ? !hasNewerReport(than: report, of: follower) : nil
    }
}
