import CommitLog
import Consensus
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import MetadataLog
@testable import Quorum

struct StorageGuardTests {
    private let disk = SimulatedDisk()
    private let me = ReplicaHarness.key(1)
    private let turn = LoopTurn(now: Moment(instant: Instant(nanoseconds: 0), timestamp: 0))

    init() throws {
        try open(disk).writeStorageEpoch(5)
        try QuorumStorage.writeBootstrap(disk: disk, voters: [])
    }

    private func open(_ disk: SimulatedDisk) throws -> LogDirectory {
        try LogDirectory.open(
            disk, identity: DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: me.directory))
    }

    /// Starts with a log of nine entries, and a configuration that names broker 2.
    private func start(on disk: SimulatedDisk, voters: [BrokerID] = [1, 2, 3]) throws -> (
        storage: StorageGuard, raft: Raft
    ) {
        var settings = QuorumSettings()
        settings.places = [.init(id: 2, host: "b2", port: 9093)]
        var restored = RaftRestored()
        (restored.runs, restored.hardState.term) = ([LogPosition(end: 9, term: 1)], 1)
        let set = VoterSet(voters.map { Voter(key: ReplicaHarness.key($0), host: "b", port: 9093) })
        restored.voterSets = [PlacedVoterSet(offset: 1, voters: set)]
        var storage = try StorageGuard(open(disk), settings, turn: turn)
        restored.trust = try storage.initialTrust(restored, me: me)
        return (storage, Raft(config: RaftConfig(me: me), restored: restored, seed: 1, now: turn.now.instant))
    }

    @Test(arguments: [[1, 2, 3], [1]] as [[BrokerID]])
    func `a copy is suspect, also if it was the only voter then`(voters: [BrokerID]) throws {
        #expect(try start(on: disk, voters: voters).raft.trust != .suspect)
        #expect(try start(on: disk.copy(), voters: voters).raft.trust == .suspect)
    }

    @Test func `a log that ends before the commit hint is suspect, and stays so without the hint`() throws {
        var hint = try CommitHintFile(disk)
        try hint.advance(to: LogPosition(end: 10, term: 1), at: turn.now.instant)
        #expect(try start(on: disk).raft.trust == .suspect)
        try disk.remove(QuorumLog.directory + "/commit-hint")
        #expect(try start(on: disk).raft.trust == .suspect)
    }

    @Test func `the restart wait counts from the first contact with a voter`() throws {
        var (storage, raft) = try start(on: disk)
        for seconds: Int64 in [10, 20] {
            turn.now = Moment(instant: Instant(nanoseconds: seconds * 1_000_000_000), timestamp: 0)
            storage.connected(to: ReplicaHarness.key(2), &raft)
            #expect(raft.trust == .restarted(until: Instant(nanoseconds: 13_000_000_000)))
        }
    }
}
