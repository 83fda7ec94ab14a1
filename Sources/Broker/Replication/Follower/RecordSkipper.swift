package import Metadata
package import Partitions
package import Vocabulary

/// Lets a follower begin after records that are stored elsewhere.
package protocol RecordSkipper: AnyObject {
    func shouldSkip(_ partition: Partition, leaderStart: Offset, isInSync: @autoclosure () -> Bool) -> Bool
    /// - Parameter completion: receives the next change to the log, or nil if nothing can be skipped.
    func load(
        for partition: Partition, leaderStart: Offset, completion: @escaping (Partition.Adjustment?) -> Void)
    /// The partition has another leader.
    func forget(_ key: TopicIDPartition)
}
