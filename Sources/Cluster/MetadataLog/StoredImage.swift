package import BrokerRuntime
import Controller
package import Metadata
package import Ports

/// Reads the cluster metadata from a log directory without locking or changing it.
package enum StoredImage {
    /// The broker may be running, so the image can lack the newest changes or hold uncommitted ones.
    package static func read(_ disk: any Disk, _ config: BrokerConfig) throws -> ClusterImage {
        try StoredMetadata(disk, config).state.metadata.image
    }
}
