package import BrokerCore
package import BrokerRuntime
import CommitLog
import Journal
import Metadata
import Partitions
package import Ports
import Replicas
import Requests
package import Vocabulary
package import Znodes

/// A broker's start: its log directories are opened and known, then its loops are made, each on its own thread.
///
/// The quorum loop begins at once. The control loop waits until the quorum has let the broker in, then brings up the partitions
/// that the metadata says are here, and says `.up`.
package struct BrokerStart: Sendable {
    package let broker: Broker
    package let features: Features
    let opened: [OpenedDirectory]
    private let directory: LogDirectory
    private let seed: UInt64
    private let zookeeperSecurity: ZooKeeperSecurity

    /// Opens the directories. Blocks for reading.
    ///
    /// - Parameters:
    ///   - config: with the endpoints that clients are told; the host binds before.
    ///   - disks: the log directories in the order of `log.dirs`; the first holds the metadata log.
    ///   - journals: where their journals lie, one for each; empty: in the directories themselves.
    ///   - random: where the journals' ids come from, which no client may guess: else it could write what passes for a journal's entry.
    ///   - seed: of this start only; chance for all else.
    /// - Throws: when `DirectoryCheck` refuses a directory, or the first cannot be used.
    package init(
        config: BrokerConfig, disks: [any Disk], journals: [any Disk] = [], random: inout some RandomNumberGenerator, seed: UInt64,
        features types: [any Feature.Type] = Features.types, zookeeperSecurity: ZooKeeperSecurity = ZooKeeperSecurity()
    ) throws(StartError) {
        var chance = SeededGenerator(seed: seed)
        let clusterID = try DirectoryCheck.run(config: config, disks: disks, journals: journals) ?? UUID128(using: &random).description
        let producerMemory = MemoryAccount(limit: config.memoryBudget[.producers])
        let opened = try Self.openDirectories(disks, journals.isEmpty ? disks : journals, config, clusterID, producerMemory, &random)
        guard let first = opened.first, let directory = first.directory else {
            throw StartError(
                "Cannot use the first log directory, \(disks.first?.name ?? "none"), which holds the metadata log: "
                    + (opened.first?.failure ?? "log.dirs is empty"))
        }
        if config.hasMetadataOnlyDirectory, opened.dropFirst().allSatisfy({ $0.directory == nil }) {
            throw StartError("Cannot use any directory of log.dirs: \(opened.last?.failure ?? "there is none")")
        }
        self.opened = opened
        self.zookeeperSecurity = zookeeperSecurity
        self.directory = directory
        self.seed = chance.next()
        broker = Broker(
            config: config, clusterID: clusterID, disks: opened.map(\.disk), topology: Topology(image: ClusterImage()), producerMemory: producerMemory)
        features = Features(types, broker: broker)
    }

    /// The same with all chance from one seed: for runs that are to be had again.
    package init(config: BrokerConfig, disks: [any Disk], seed: UInt64) throws(StartError) {
        var random = SeededGenerator(seed: seed)
        try self.init(config: config, disks: disks, random: &random, seed: random.next())
    }

    /// The quorum loop, with what its log and its newest snapshot hold. Blocks for reading.
    package func quorumLoop(now: Moment) throws(StartError) -> QuorumLoop {
        let loop = try QuorumLoop(features, directory, zookeeperSecurity, seed: seed, now: now)
        // Only now, when the metadata log exists.
        DirectoryRoles.mark(opened.compactMap { $0.directory?.disk }, broker.config)
        return loop
    }

    /// The control loop, which waits for the quorum.
    ///
    /// - Parameter inParallel: calls the closure once for each index below the count, on as many threads as it sees fit, and
    ///   returns when all are done.
    package func controlLoop(
        now: Moment,
        inParallel: @escaping (_ count: Int, _ body: @escaping @Sendable (Int) -> Void) -> Void
    ) -> ControlLoop {
        ControlLoop(features: features, directories: opened, seed: seed ^ 0x5DEE_CE66_D1CE_4E5B, now: now, inParallel: inParallel)
    }

    // MARK: - Directories

    private static func openDirectories(
        _ disks: [any Disk], _ journals: [any Disk], _ config: BrokerConfig, _ clusterID: String, _ producerMemory: MemoryAccount,
        _ random: inout some RandomNumberGenerator
    ) throws(StartError) -> [OpenedDirectory] {
        var opened: [OpenedDirectory] = []
        let tailBudget = TailBudget(bytesMax: config.tailBytesMax)
        for (disk, place) in zip(disks, journals) {
            let isMetadataOnly = config.hasMetadataOnlyDirectory && opened.isEmpty
            let identity = DirectoryIdentity(
                clusterID: clusterID, nodeID: config.nodeID, directoryID: UUID128(using: &random))
            do throws(LogDirectoryError) {
                let directory = try LogDirectory.open(disk, identity: identity, producerMemory: producerMemory)
                let journal = try directory.beginJournal(
                    on: place, id: UUID128(using: &random), settings: isMetadataOnly || config.isControllerOnly ? nil : journalSettings(config, on: place),
                    repairs: !config.quorum.isAlone)
                opened.append(
                    OpenedDirectory(
                        disk: BrokerDisk(
                            disk: disk, directoryID: directory.identity.directoryID, journal: journal,
                            savedTails: directory.checkpoints.savedTails, tailBudget: tailBudget,
                            closedLogs: ClosedLogTable(disk: disk, checkpoints: directory.checkpoints),
                            space: directory.checkpoints.space, isOnlyDirectory: disks.count == 1,
                            writeBudget: WriteBudget(bytesPerSecondMin: config.diskBytesPerSecondMin)),
                        directory: directory, failure: nil, isMetadataOnly: isMetadataOnly))
            } catch {
                if let error = fatal(error) { throw error }
                let broken = BrokerDisk(disk: disk, directoryID: ReplicaDirectory.lost)
                _ = broken.set(.offline)
                opened.append(OpenedDirectory(disk: broken, directory: nil, failure: describe(error)))
            }
        }
        return opened
    }

    private static func journalSettings(_ config: BrokerConfig, on disk: any Disk) -> Journal.Settings? {
        guard config.journalBytesMax > 0 else { return nil }
        let total = config.journalFollowsThroughput ? (try? disk.space().total) ?? 0 : 0
        return Journal.Settings(bytesMax: max(config.journalBytesMax, min(total / 64, 4 << 30)), initialBytesMax: config.journalBytesMax)
    }

    /// A disk that fails is left out; a directory that is someone else's must not be touched.
    private static func fatal(_ error: LogDirectoryError) -> StartError? {
        if case .disk(let error) = error, error.reason != .tooManyOpenFiles { return nil }
        return StartError(describe(error))
    }

    private static func describe(_ error: LogDirectoryError) -> String {
        switch error {
        case .disk(let error) where error.reason == .noSpace:
            "\(error). There is not enough disk space to replay the journal after an unclean shutdown. Free some space and restart; no data was lost."
        case .disk(let error): "\(error)"
        case .mismatch, .damaged, .journalMissing: "\(error)"
        }
    }
}
