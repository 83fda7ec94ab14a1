package import BrokerRuntime
import Glibc
import Host
package import Metadata
package import MetadataLog
import Platform
import Ports
import Synchronization
package import Vocabulary

/// Runs `QuorumRecovery` on a stopped broker. The first log directory stays locked while this value lives, so
/// the broker cannot start between the plan and its application.
package struct OfflineRecovery {
    private let disk: PosixDisk
    private let recovery: QuorumRecovery
    /// Old voters that accept connections. They are too few to form a quorum without this broker.
    package let reachableVoters: [QuorumVoter]

    /// Reads the metadata log, and probes the old voters. Changes no data.
    package init(_ settings: BrokerSettings, survivors: [Int32] = [])
        throws(StartError)
    {
        var settings = settings
        do throws(SettingsProblems) {
            settings = try settings.resolvingMetadataDirectory()
            try Node.checkDirectories(settings)
        } catch {
            throw StartError(error.description)
        }
        var config = settings.broker
        if let endpoint = config.quorum.endpoint, endpoint.host.isEmpty {
            config.quorum.endpoint = .init(
                listener: endpoint.listener, host: Node.hostName(), port: endpoint.port)
        }
        disk = try Self.lock(settings.logDirs[0])
        recovery = try QuorumRecovery(
            config: config, disk: disk, survivors: survivors.map { BrokerID($0) },
            now: SystemClock.timestamp())
        reachableVoters = try Self.requireLostMajority(recovery.plan)
    }

    package var image: ClusterImage { recovery.image }
    package var plan: QuorumRecovery.Plan { recovery.plan }

    /// Probes the old voters again, since they may have returned while the operator read the plan.
    /// - Parameter prepare: receives the id of the new history, and returns records to add to the metadata.
    package func apply(prepare: (UUID128) throws(StartError) -> [MetadataRecord] = { _ in [] })
        throws(StartError)
    {
        _ = try Self.requireLostMajority(plan)
        var generator = SystemRandomNumberGenerator()
        let history = UUID128(using: &generator)
        try recovery.apply(adding: prepare(history), as: history, using: &generator)
    }

    private static func lock(_ path: String) throws(StartError) -> PosixDisk {
        // Opening a disk would create the directory and a lock file in it.
        guard access("\(path)/meta.properties", R_OK) == 0 else {
            let reason = String(cString: strerror(errno))
            throw StartError(
                "\(path) is not a formatted log directory (meta.properties: \(reason)). "
                    + "Use the configuration file of a broker whose data survived.")
        }
        do throws(DiskError) {
            return try PosixDisk(path)
        } catch {
            guard error.operation == "lock", [.io(EAGAIN), .io(EACCES)].contains(error.reason) else {
                throw StartError("Cannot open \(path): \(error)")
            }
            throw StartError("\(path) is in use. Stop the broker, then run this command again.")
        }
    }

    /// - Returns: the old voters that accept connections.
    private static func requireLostMajority(_ plan: QuorumRecovery.Plan) throws(StartError) -> [QuorumVoter] {
        let found = Mutex<[QuorumVoter]>([])
        let probes = plan.lostVoters.map { voter in
            HostThread("voter-probe") {
                if EndpointProbe(host: voter.host, port: voter.port) == .accepted {
                    found.withLock { $0.append(voter) }
                }
            }
        }
        for probe in probes { probe.join() }
        let reachable = found.withLock { $0 }.sorted { $0.id < $1.id }
        guard reachable.count > plan.voterCount / 2 else { return reachable }
        let names = reachable.map { "\($0.id)@\(hostAndPort($0.host, $0.port))" }.joined(separator: ", ")
        throw StartError(
            "\(reachable.count) of the \(plan.voterCount) voters still accept connections (\(names)), "
                + "so recovery could split the cluster in two. Start this broker normally. "
                + "If those voters have lost their data, stop them and run this command again.")
    }
}
