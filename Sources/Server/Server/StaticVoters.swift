import BrokerRuntime
import Configuration
import CoreProperties
import Cryptography
import Metadata
import MetadataLog
import Vocabulary

/// The voters of `controller.quorum.voters`, from which each node formats itself without knowing the others' storage.
///
/// All initial voters must start with the same voter set, and that includes their directory ids. So each id is derived
/// from the cluster id and the node id. A voter that is formatted again therefore gets its old id back, and the storage
/// epoch and its empty log reveal the loss instead.
struct StaticVoters {
    private let places: [QuorumSettings.Place]

    init(_ settings: BrokerSettings) {
        places = settings.broker[QuorumProperties.voters].compactMap(QuorumSettings.Place.init(voter:))
    }

    var isEmpty: Bool { places.isEmpty }

    func contains(_ nodeID: Int32) -> Bool { places.contains { $0.id?.value == nodeID } }

    func hasSameIDs(as other: StaticVoters) -> Bool { Set(places.map(\.id)) == Set(other.places.map(\.id)) }

    /// The initial voters as `nodeID` stores them. A node that is not one of them learns them from the quorum.
    func voters(for nodeID: Int32, clusterID: String) -> [QuorumVoter] {
        guard contains(nodeID) else { return [] }
        return places.compactMap { place in
            place.id.map { id in
                QuorumVoter(
                    id: id, directory: Self.directoryID(of: id, clusterID: clusterID), host: place.host,
                    port: place.port)
            }
        }
    }

    /// Must never change: the voters of one cluster may be formatted by different releases.
    private static func directoryID(of id: BrokerID, clusterID: String) -> UUID128 {
        let digest = HashFunction.sha256.hash(Array("needletail static voter \(id) of \(clusterID)".utf8))
        let word = { (bytes: ArraySlice<UInt8>) in bytes.reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }
        // Version 8 (RFC 9562) avoids the reserved ids. Without the top bit, the text cannot begin with a dash.
        return UUID128(
            high: word(digest[0..<8]) & 0x7FFF_FFFF_FFFF_0FFF | 0x8000,
            low: word(digest[8..<16]) & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000)
    }
}

extension QuorumSettings.Place {
    /// Parses `1@host:9093`.
    init?(voter text: String) {
        let parts = text.split(separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let id = Int32(parts[0]), id >= 0,
            let address = Listener("CONTROLLER://\(parts[1])"), !address.host.isEmpty, address.port > 0
        else { return nil }
        self.init(id: BrokerID(id), host: address.host, port: address.port)
    }
}
