import BrokerRuntime
import Metadata
import ObjectStores
import Ports
import RemoteLog
import Vocabulary

/// What `cluster recover` reads from the bucket and writes to it.
struct BucketRecovery {
    private let image: ClusterImage
    private let bucket: StoreSettings?
    let catchUp: BucketCatchUp

    init(_ image: ClusterImage, bucket: StoreSettings?) throws(StartError) {
        (self.image, self.bucket, catchUp) = (image, bucket, try Self.catchUp(image, with: bucket))
    }

    private static func catchUp(_ image: ClusterImage, with settings: StoreSettings?) throws(StartError)
        -> BucketCatchUp
    {
        guard let settings, image.metadataVersion >= .tieredStorage else { return BucketCatchUp() }
        let store = PooledObjectStore(settings)
        defer { store.stop() }
        do {
            return try BucketCatchUp(image) { operation throws(ObjectError) in
                try store.run(ObjectRequest(operation))
            }
        } catch {
            throw StartError(
                "Cannot read the newest restore point (\(error)). Without it, the remote records of tiered topics may become unreadable. "
                    + "Give this command the broker's access to the bucket, or add --ignore-bucket if that is lost."
            )
        }
    }

    func claimObjects(for history: UUID128) throws(StartError) {
        guard let bucket, let claim = BucketCatchUp.claim(on: image, by: history) else { return }
        let store = PooledObjectStore(bucket)
        defer { store.stop() }
        do { _ = try store.run(ObjectRequest(claim)) } catch {
            throw StartError(
                "Cannot write to the bucket (\(error)). Give this command the broker's access to it.")
        }
    }
}
