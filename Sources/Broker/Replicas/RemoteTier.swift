package import Partitions
package import Vocabulary

/// What the maintenance of local logs needs from the storage that holds their older records.
package protocol RemoteTier: AnyObject {
    /// At the last check, the store responded but lacked or refused the cluster's objects.
    var isStoreLost: Bool { get }

    /// Updates `isStoreLost`, which takes long if the store hangs.
    func checkStore(completion: @escaping () -> Void)
    /// Passes the metadata's view of the remote records to a replica, before it takes a role.
    func updateRemoteLog(of partition: Partition)
    /// Local retention would delete up to `end` if those records were uploaded.
    func localRetentionBlocked(in partition: Partition, upTo end: Offset)
    func trim(_ partition: Partition, to start: Offset)
    /// For DeleteRecords.
    /// - Returns: whether the records can go like expired ones, without rewriting objects that other partitions share.
    func beginDeletion(in partition: Partition, before start: Offset) -> Bool
    /// - Returns: whether a DeleteRecords must still wait. Nil if it need not wait at all.
    func holdDeletion(in partition: Partition, until deadline: Instant) -> (() -> Bool)?
    /// Waits for a restore point with all that is committed now, if any of these topics could be restored from it.
    /// - Parameter completion: receives the topics that are not in such a point, with the reasons.
    func backUp(_ topics: [String], until deadline: Instant, completion: @escaping ([String: String]) -> Void)
    /// Whether the local segments are known to be intact, so that the remote copy can be given up.
    func hasCheckedSegments(of partition: Partition) -> Bool
    /// - Parameter completion: receives no bytes if the batch cannot be read.
    func readBatch(of partition: Partition, at offset: Offset, completion: @escaping ([UInt8]) -> Void)
}
