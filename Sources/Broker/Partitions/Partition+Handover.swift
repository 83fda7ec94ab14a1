import CommitLog
package import Metadata
package import Vocabulary

extension Partition {
    /// Whether a write should wait, because the replica is about to switch its directory or its role.
    package var isPausingWrites: Bool { withState { !$0.blocks.isDisjoint(with: .pausing) && !$0.isOffline } }

    package var isWriteCached: Bool { withState { $0.writeCaching } }

    /// Whether the metadata names this broker as the leader, but the replica has not been told yet.
    package func isAboutToLead(on broker: BrokerID, in image: ClusterImage) -> Bool {
        guard let state = image.partitions[key], state.leader == broker else { return false }
        return withState { $0.leaderEpoch < state.leaderEpoch && !$0.isOffline }
    }

    package var isHandingOver: Bool { withState { $0.handover != nil && !$0.isGone } }

    /// Does nothing while a write is in progress, since that can still extend the log.
    /// - Returns: the request that completes the handover, once.
    package func advanceHandover(at now: Instant) -> PartitionProposal? {
        tryFiles { _ in withState { $0.advanceHandover(of: key, at: now) } }
    }

    package var hasNeverServed: Bool { withState { $0.hasNeverServed } }

    /// Until the next `become`.
    package func pauseWrites() { withState { $0.blocks.set(.handover, true) } }

    /// Ends the writes if a follower can be elected after this broker has gone.
    /// - Returns: a measure of what such followers lack, which stays at 1 or less while the writes continue.
    package func stopWrites(running: [BrokerID]) -> Int64 {
        guard withState({ $0.prepareShutdown(running: running) }) else { return min(uncopiedRecords, 1) }
        let writesInProgress: Int64 = tryFiles { _ in true } == nil ? 1 : 0
        return writesInProgress + uncopiedRecords
    }

    package var uncopiedRecords: Int64 { withState { $0.leader?.uncopiedRecords ?? 0 } }
}
