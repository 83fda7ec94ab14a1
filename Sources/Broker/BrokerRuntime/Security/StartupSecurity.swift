package import Metadata
import Synchronization
package import Vocabulary

/// The users of `needletail format --add-scram`.
package struct BootstrapUsers: Equatable, Sendable {
    /// In the first log directory. Removed once the broker has joined its cluster.
    package static let path: String = "__cluster_metadata-0/bootstrap-users"

    package let users: [ScramUserCredential]
    /// Only an initial voter adds its users to the cluster. A broker that joins later just lets them log in until
    /// it has the metadata log.
    package let isInitialVoter: Bool

    package init(users: [ScramUserCredential], isInitialVoter: Bool) {
        self.users = users
        self.isInitialVoter = isInitialVoter
    }
}

/// The SCRAM users and ACLs that a broker relies on until it has joined its cluster.
///
/// Voters must authenticate each other to form a quorum, but only a quorum can tell which entries of the log are
/// committed. So a starting broker trusts all of its own log, and in a new cluster the users of `format`.
package final class StartupSecurity: Sendable {
    private struct Stored {
        let image: ClusterImage
        /// Of the last metadata transaction in `image`.
        let lastOffset: Offset
        let bootstrap: BootstrapUsers?
    }

    private let stored: Mutex<Stored?> = Mutex(nil)

    package init() {}

    /// Nil if there are none, and after `end`.
    package var bootstrap: BootstrapUsers? { stored.withLock { $0?.bootstrap } }

    /// - Parameters:
    ///   - records: those of the log after the snapshot, committed or not.
    ///   - lastOffset: of the last of them, or else of the snapshot.
    package func begin(
        snapshot: ClusterImage, records: [MetadataRecord], lastOffset: Offset, bootstrap: BootstrapUsers?
    ) {
        let logged = snapshot.applyingAccessChanges(in: records)
        let image = logged.applyingAccessChanges(in: logged.bootstrapRecords(for: bootstrap?.users ?? []))
        stored.withLock { $0 = Stored(image: image, lastOffset: lastOffset, bootstrap: bootstrap) }
    }

    /// The image to authenticate and authorize with: `committed`, as soon as it knows at least as much.
    package func image(insteadOf committed: ClusterImage) -> ClusterImage {
        stored.withLock { stored in
            guard let stored else { return committed }
            let hasUsers = committed.credentials.isBootstrapOver || stored.bootstrap == nil
            return hasUsers && committed.lastOffset >= stored.lastOffset ? committed : stored.image
        }
    }

    /// From now on only committed metadata counts.
    package func end() { stored.withLock { $0 = nil } }
}
