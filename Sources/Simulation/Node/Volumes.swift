import CommitLog
import MetadataLog
import SimulatedDisk
import Vocabulary

/// Does to simulated disks what `needletail format` does to log directories.
enum Volumes {
    static let metadataDirectory = "__cluster_metadata-0"

    /// Formats the broker's empty disks.
    ///
    /// Brokers 1 to `initialVoters` are the `--initial-voters`, whose directory ids are the same every time.
    /// All other directories get new ids.
    static func format(_ node: SimulatedNode, initialVoters: Int) {
        let voters = (0..<initialVoters).map { index in
            QuorumVoter(
                id: BrokerID(Int32(index + 1)), directory: UUID128(high: 0x4000, low: UInt64(index + 1)),
                host: node.network.addresses.address(ofBroker: index + 1), port: SimulatedBroker.quorumPort)
        }
        for (index, disk) in node.disks.enumerated() where disk.paths.isEmpty {
            let voter = index == 0 ? voters.first { $0.id == node.id } : nil
            let identity = DirectoryIdentity(
                clusterID: node.clusterID, nodeID: node.id,
                directoryID: voter?.directory ?? UUID128(using: &node.world.options))
            do {
                _ = try LogDirectory.open(disk, identity: identity)
                if index == 0 {
                    try QuorumStorage.writeBootstrap(disk: disk, voters: voter == nil ? [] : voters)
                }
            } catch { invariantFailed("a new disk cannot be formatted: \(error)") }
        }
    }

    /// The id of the first log directory, under which the broker votes.
    static func directoryID(of node: SimulatedNode) -> UUID128? {
        try? LogDirectory.identity(of: node.disks[0])?.directoryID
    }
}
