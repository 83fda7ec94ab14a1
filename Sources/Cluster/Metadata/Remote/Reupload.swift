import HashTreeCollections
package import Vocabulary

/// A replicated partition whose local log is uploaded again after a reset of the bucket.
///
/// Its replicas have evicted different records, so until then the oldest may be on one replica only.
package struct Reupload: Hashable, Sendable {
    /// The leader at the reset. Unless the reset was forced, no follower had older records.
    package let holder: BrokerID
    /// Where the lost manifest ended. No replica has evicted later records.
    package let end: Offset

    package init(holder: BrokerID, end: Offset) { (self.holder, self.end) = (holder, end) }

    func encode(to out: inout FieldWriter) {
        out.put(holder)
        out.put(zigzag: end.value)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        (holder, end) = try (input.broker(), Offset(input.zigzag64()))
    }
}

extension ClusterImage {
    /// The replica that no reassignment may remove. An operator can give up one that is offline.
    package func onlineReuploadHolder(of key: TopicIDPartition) -> BrokerID? {
        guard let holder = remote.reupload(of: key)?.holder,
            let directory = partitions[key]?.directory(on: holder)
        else { return nil }
        return brokers[holder]?.holdsReplicas(in: directory) == true ? holder : nil
    }
}
