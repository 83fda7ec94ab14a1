package import BrokerRuntime
package import CommitLog
import Consensus
import Coordination
import Metadata
import MetadataLog
import Ports
import Vocabulary

extension QuorumMember {
    /// Brings up the quorum loop on what its directory holds: the newest snapshot is read, and the log behind it.
    @_optimize(none)
    package static func start(
        _ broker: Broker, _ directory: LogDirectory, monitor: any QuorumMonitor.Type, seed: UInt64, turn: LoopTurn
    ) throws(StartError) -> QuorumMember {
        let config = broker.config
        let me = ReplicaKey(id: config.nodeID, directory: directory.identity.directoryID)
        try adoptAlone(config, directory, me)
        var found = try QuorumStorage.open(directory, repairs: !config.quorum.isAlone, now: turn.now.timestamp)
        let (term, written) = (found.restored.hardState.term, found.restored.runs.last?.term ?? 0)
        guard written <= term else {
            throw StartError(
                "The metadata log in \(directory.disk.name) has entries of term \(written), but \(HardStateFile.path) "
                    + "is at term \(term), so that file is missing or outdated. Restore it. If the quorum has other "
                    + "voters, name them in controller.quorum.voters, and the broker repairs itself.")
        }
        if let known = found.state?.image.clusterID, known != broker.clusterID {
            throw StartError(
                "The metadata log in \(directory.disk.name) belongs to cluster \(known), but the directory to cluster \(broker.clusterID). Restore this cluster's metadata log."
            )
        }
        broker.quorum.startedEmpty = found.log.endOffset == 0
        let bootstrap = try BootstrapUsersFile.read(from: directory.disk)
        broker.startupSecurity.begin(found, bootstrap: bootstrap)
        var storage: StorageGuard
        do throws(DiskError) {
            storage = try StorageGuard(directory, config.quorum, turn: turn)
            found.restored.trust = try storage.initialTrust(found.restored, me: me)
        } catch {
            throw StartError("\(directory.disk.name) cannot be used: \(error)")
        }
        var chance = SeededGenerator(seed: seed)
        // Each start has its own ids even where the seed is the same: the log has grown since.
        let stateSeed = chance.next() ^ UInt64(bitPattern: found.log.endOffset.value &+ 1) &* 0xD6E8_FEB8_6659_FD93
        let state = ClusterState(found.state, at: found.restored.snapshot.end, config, seed: stateSeed)
        let users = bootstrap.flatMap { $0.isInitialVoter ? $0.users : nil } ?? []
        let member: QuorumMember
        do throws(LogError) {
            member = try QuorumMember(broker, found, storage, state, me: me, bootstrapUsers: users, monitor: monitor, chance: chance, turn: turn)
        } catch {
            throw StartError("Cannot reset the metadata log to the end of its snapshot: \(error)")
        }
        for warning in found.warnings { turn.log(.warning, "The metadata log needed repair.", [("reason", warning)]) }
        let replica = member.replica
        turn.log(
            .info, "Opened the metadata log.",
            [
                ("replica", "\(me)"), ("log.start.offset", "\(replica.log.startOffset)"),
                ("log.end.offset", "\(replica.log.endOffset)"), ("snapshot.offset", "\(found.restored.snapshot.end)"),
                ("leader.epoch", "\(replica.term)"), ("voters", replica.voters.voters.map { "\($0.key.id)" }.joined(separator: ",")),
            ])
        return member
    }

    /// A broker that is a cluster by itself names itself its only voter, the first time; also where a log is from before there
    /// was a quorum.
    @_optimize(none)
    private static func adoptAlone(
        _ config: BrokerConfig, _ directory: LogDirectory, _ me: ReplicaKey
    ) throws(StartError) {
        guard config.quorum.isAlone else { return }
        let endpoint = config.quorum.endpoint
        let voter = QuorumVoter(
            id: me.id, directory: me.directory, host: endpoint?.host ?? "",
            port: UInt16(clamping: endpoint?.port ?? 0))
        do throws(DiskError) {
            if try QuorumStorage.hasSnapshot(directory.disk) { return }
            try QuorumStorage.writeVoters(disk: directory.disk, voters: [voter])
        } catch {
            throw StartError("\(directory.disk.name) cannot be written: \(error)")
        }
    }
}
