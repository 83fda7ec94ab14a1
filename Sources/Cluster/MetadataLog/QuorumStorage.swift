package import BrokerRuntime
package import CommitLog
package import Consensus
package import Ports
package import Vocabulary

/// What a start finds in the metadata directory.
package struct QuorumFound {
    package var restored = RaftRestored()
    package let log: QuorumLog
    /// Entries behind the snapshot, in order: known, perhaps not committed.
    var entries: [LoggedEntry] = []
    /// What the newest snapshot says; nil: there is none.
    package var state: SnapshotState?
    /// Sentences for the operator's log.
    package var warnings: [String] = []
}

/// The quorum's files in the first log directory: `__cluster_metadata-0` with the log, snapshots and `quorum-state`.
package enum QuorumStorage {
    /// Sets the voters of a new cluster, durably: a snapshot of nothing at offset 0 that names them. An empty set is
    /// that of a broker that does not belong to the first voters and learns of them from the quorum.
    ///
    /// - Throws: `.exists` when the directory holds a log or a snapshot already.
    package static func writeBootstrap(disk: any Disk, voters: [QuorumVoter]) throws(DiskError) {
        try createDirectory(on: disk)
        for entry in try disk.list(QuorumLog.directory) where isOfQuorum(entry.name) {
            throw DiskError(.exists, "format", QuorumLog.directory + "/" + entry.name)
        }
        try writeVoters(disk: disk, voters: voters)
    }

    @_optimize(none)
    package static func writeVoters(disk: any Disk, voters: [QuorumVoter]) throws(DiskError) {
        try createDirectory(on: disk)
        let set = VoterSet(voters.map(\.voter))
        let header = SnapshotFile.Header(
            id: .start, timestamp: 0, voters: PlacedVoterSet(offset: -1, voters: set))
        var footer = FieldWriter()
        footer.put(UInt64(1))
        let bytes =
            SnapshotFile.section(.header, header.encode()) + SnapshotFile.section(.footer, footer.bytes)
        try disk.replaceWhole(SnapshotFile.path(.start), bytes, directory: QuorumLog.directory)
        try disk.sync(.directory(""))
    }

    /// The log and the snapshots hold credentials, so other users of the machine are kept out.
    package static func createDirectory(on disk: any Disk) throws(DiskError) {
        try disk.createDirectory(QuorumLog.directory)
        disk.restrictAccess(QuorumLog.directory)
    }

    /// Whether the directory was formatted for a quorum, or has been part of one.
    package static func isFormatted(_ disk: any Disk) throws(DiskError) -> Bool {
        guard disk.exists(QuorumLog.directory) else { return false }
        return try disk.list(QuorumLog.directory).contains { isOfQuorum($0.name) }
    }

    package static func hasSnapshot(_ disk: any Disk) throws(DiskError) -> Bool {
        guard disk.exists(QuorumLog.directory) else { return false }
        return try disk.list(QuorumLog.directory).contains { SnapshotFile.id(of: $0.name) != nil }
    }

    private static func isOfQuorum(_ name: String) -> Bool {
        name.hasSuffix(".log") || SnapshotFile.id(of: name) != nil
    }

    /// Opens the log and reads what stands behind the newest snapshot.
    ///
    /// - Parameter repairs: a replica of several may cut a damaged log: the rest comes from the others, and until it has come
    ///   it has no vote. A lone voter must not.
    /// - Throws: what cannot be used, and what to do about it.
    @_optimize(none)
    package static func open(
        _ directory: LogDirectory, repairs: Bool, now: Timestamp
    ) throws(StartError) -> QuorumFound {
        do {
            let disk = directory.disk
            if !disk.exists(QuorumLog.directory) {
                try createDirectory(on: disk)
                try disk.sync(.directory(""))
            }
            disk.restrictAccess(QuorumLog.directory)  // Earlier releases left it readable.
            var warnings: [String] = []
            var hardState = try readHardState(disk, repairs: repairs, &warnings)
            leaveAbsurdTerm(&hardState, &warnings)
            var newest: SnapshotID?
            var leftovers: [String] = []
            for entry in try disk.list(QuorumLog.directory) {
                if entry.name.hasSuffix(SnapshotFile.partSuffix) || entry.name.hasSuffix(".tmp") {
                    leftovers.append(entry.name)
                } else if let id = SnapshotFile.id(of: entry.name), id >= newest ?? .start {
                    newest = id
                }
            }
            for name in leftovers { try disk.remove(QuorumLog.directory + "/" + name) }
            var state: SnapshotState?
            var damage: SnapshotDamage?
            do {
                state = try newest.map { try SnapshotState(reading: disk, $0) }
            } catch let error as SnapshotDamage where repairs {
                damage = error
            }
            var opening = try LogOpening(
                directory: directory, behind: newest ?? .start, hardState, repairs: repairs, now: now)
            let log = try opening.open()
            if let damage { try opening.giveUp(log, "\(damage)") }
            var found = QuorumFound(
                log: log, entries: opening.entries, state: state, warnings: warnings + opening.warnings)
            found.restored.hardState = opening.hardState
            if let header = state?.header {
                found.restored.snapshot = header.id
                found.restored.snapshotBytes = try disk.sizeOf(SnapshotFile.path(header.id))
                found.restored.voterSets = [header.voters]
            }
            found.restored.logStart = log.startOffset
            found.restored.runs = log.termRuns
            found.restored.voterSets += voterSets(in: found.entries)
            if repairs { try raiseTerm(of: &found, on: disk) }
            return found
        } catch let error as FieldError {
            throw StartError("\(UpgradeNeeded(error))")
        } catch {
            let place = "The metadata log in \(directory.disk.name)/\(QuorumLog.directory)"
            if Self.isWantOfSpace(error) {
                throw StartError("\(place) cannot be opened: \(error). Free disk space or raise the open file limit, then restart; no data was lost.")
            }
            throw StartError(
                "\(place) cannot be used: \(error). "
                    + "It holds the cluster's topics, configurations and znodes; restore it from a copy. If other voters have it, "
                    + "name them in controller.quorum.voters, move it out of the log directory and start again.")
        }
    }
}

extension QuorumStorage {
    private static func voterSets(in entries: [LoggedEntry]) -> [PlacedVoterSet] {
        entries.compactMap {
            if case .voters(let set) = $0.entry { PlacedVoterSet(offset: $0.offset, voters: set) } else { nil }
        }
    }

    /// A damaged copy is written anew, as long as the other one is sound.
    @_optimize(none)
    private static func readHardState(_ disk: any Disk, repairs: Bool, _ warnings: inout [String]) throws -> HardState {
        guard let bytes = try disk.readWhole(HardStateFile.path) else { return HardState() }
        if repairs, HardStateFile.isLost(bytes) {
            try StorageGuard.catchingUp.set(on: disk)
            warnings.append("\(HardStateFile.path) is corrupt in both of its copies")
            return HardState()
        }
        let (state, isDamaged) = try HardStateFile.decode(bytes)
        guard isDamaged else { return state }
        warnings.append("\(HardStateFile.path) is corrupt in one of its two copies; using the other")
        do throws(DiskError) {
            try disk.replaceWhole(
                HardStateFile.path, HardStateFile.encode(state), directory: QuorumLog.directory)
        } catch {
            guard error.isResourceShortage else { throw error }
        }
        return state
    }

    /// A term below that of the log's last entry means that `quorum-state` was lost, and with it perhaps a vote.
    private static func raiseTerm(of found: inout QuorumFound, on disk: any Disk) throws(DiskError) {
        let written = max(found.restored.runs.last?.term ?? 0, found.restored.snapshot.term)
        guard written > found.restored.hardState.term else { return }
        try StorageGuard.catchingUp.set(on: disk)
        found.restored.hardState = HardState(term: written, owes: found.restored.hardState.owes)
        try disk.replaceWhole(HardStateFile.path, HardStateFile.encode(found.restored.hardState), directory: QuorumLog.directory)
        found.warnings.append("\(HardStateFile.path) was missing, or older than the log")
    }

    /// Before terms had a bound (`LeaderEpoch.highest(by:)`), anyone's message could drive them to where no election
    /// leads on. Such a state goes back to a term that is higher than all in which this replica can have voted, and
    /// that the others believe.
    private static func leaveAbsurdTerm(_ state: inout HardState, _ warnings: inout [String]) {
        guard state.term.value > Int32.max / 2 else { return }
        let term = LeaderEpoch.electionsBefore2026
        warnings.append(
            "\(HardStateFile.path) has the implausibly high term \(state.term), which indicates a forged message. "
                + "Reset the term to \(term); restart a majority of the voters to elect a leader")
        state.term = term
        state.votedFor = nil
    }

    private static func isWantOfSpace(_ error: any Error) -> Bool {
        switch error {
        case let error as DiskError: error.isResourceShortage
        case LogError.disk(let error): error.isResourceShortage
        default: false
        }
    }
}

/// A voter as `format` is told of it.
package struct QuorumVoter: Sendable, Equatable {
    package let id: BrokerID
    package let directory: UUID128
    package let host: String
    package let port: UInt16

    package init(id: BrokerID, directory: UUID128, host: String, port: UInt16) {
        self.id = id
        self.directory = directory
        self.host = host
        self.port = port
    }

    var voter: Voter { Voter(key: ReplicaKey(id: id, directory: directory), host: host, port: port) }
}
