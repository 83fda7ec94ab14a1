package import Metadata

/// A part of the control loop that follows the metadata. It is called after `image` has changed, and before the replicas
/// take their new roles.
package protocol MetadataObserver: AnyObject {
    func noteChanges(_ records: [MetadataRecord])
    /// A snapshot has replaced the image.
    func noteSnapshot()
    /// The broker's properties or `metadata.version` may have changed. Also called once before the logs are opened.
    func configChanged()
}

extension MetadataObserver {
    package func noteChanges(_ records: [MetadataRecord]) {}
    package func noteSnapshot() {}
    package func configChanged() {}
}
