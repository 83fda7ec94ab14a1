package import BrokerRuntime
package import Metadata
package import Ports
package import RemoteLog
import Synchronization
package import Vocabulary

/// What a broker's loops share of tiered storage.
package final class RemoteStorage: Sendable {
    package struct Counters: Sendable {
        package var requests: UInt64 = 0
        package var failedRequests: UInt64 = 0
        /// Reads for clients that found an object missing or corrupt.
        package var lostReads: UInt64 = 0
        package var uploadedBytes: UInt64 = 0
        package var downloadedBytes: UInt64 = 0
        package var deletedObjects: UInt64 = 0
        /// Of the partitions that this broker leads.
        package var remoteBytes: Int64 = 0
        package var remoteSegments: Int64 = 0
        package var lagBytes: Int64 = 0
        package var restoringPartitions: Int = 0
        /// `remote.storage.upload.interval.ms`. Nil without tiered storage.
        package var uploadIntervalMs: Int64?
        /// Without a restore point, the time since the broker began to use tiered storage.
        package var restorePointAgeMs: Int64 = 0
        /// Of the last check of the store's marker. `notFound` means that it is not this cluster's store.
        package var storeError: ObjectError?
        package var hasCheckedStore: Bool = false
        /// Why one of the `restoringPartitions` makes no progress.
        package var downloadProblem: String?
        /// Why unused objects stay in the bucket.
        package var deletionProblem: String?
        package var leaseProblem: String?
        /// Restore points were deleted within their retention, because there were too many.
        package var hasLimitedPoints: Bool = false
        /// Why the records of a topic with `remote.storage.download` do not arrive.
        package var backfillProblem: String?
        /// A source whose objects are needed, and cannot be found.
        package var missingSource: RemoteSource?
        /// A source that has deleted this cluster's restore point, because the lease on it had expired.
        package var expiredSource: RemoteSource?
    }

    package let cache: RemoteCache = RemoteCache()
    package let copyRate: ByteRate = ByteRate()
    package let fetchRate: ByteRate = ByteRate()
    private let values: Mutex<Counters> = Mutex(Counters())
    private let sources: Mutex<(found: [UUID128: RemoteSource], unreadable: Set<UUID128>)> = Mutex(([:], []))

    private let objectSizes: Mutex<RemoteSizes> = Mutex(RemoteSizes())

    package init() {}

    /// The simulator makes them small.
    package var sizes: RemoteSizes {
        get { objectSizes.withLock { $0 } }
        set { objectSizes.withLock { $0 = newValue } }
    }

    /// With the URL at which its objects are now.
    package func located(_ source: RemoteSource) -> RemoteSource {
        var located = source
        if let found = sources.withLock({ $0.found[source.history] }) { located.url = found.url }
        return located
    }

    package func didLocate(_ source: RemoteSource) { sources.withLock { $0.found[source.history] = source } }

    func noteFailedRead(in source: RemoteSource) {
        sources.withLock { _ = $0.unreadable.insert(source.history) }
    }

    /// The sources in which a read has failed since the last call.
    package func takeUnreadableSources() -> Set<UUID128> {
        sources.withLock { exchange(&$0.unreadable, with: []) }
    }

    package var counters: Counters { values.withLock { $0 } }

    package func count(_ change: (inout Counters) -> Void) { values.withLock { change(&$0) } }
}
