package import Vocabulary

/// A partition whose local log is uploaded again after a reset of the bucket.
///
/// Its replicas have evicted different records, so until then the oldest may be on one replica only.
package struct Reupload: Hashable, Sendable {
    /// The replicas that have been in sync since the reset, and where their local logs start.
    /// That is 0 until one reports that it lacks records which the bucket lacks too.
    package var starts: [BrokerID: Offset] = [:]
    /// Where the lost manifest ended. No replica has evicted later records.
    package let end: Offset

    package init(replicas: [BrokerID], end: Offset) {
        self.end = end
        for id in replicas { starts[id] = 0 }
    }

    func encode(to out: inout FieldWriter) {
        out.put(zigzag: end.value)
        out.put(starts.sorted { $0.key < $1.key }) { out, replica in
            out.put(replica.key)
            out.put(zigzag: replica.value.value)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        end = Offset(try input.zigzag64())
        let replicas = try input.array { input throws(FieldError) in try (input.broker(), input.zigzag64()) }
        for (id, start) in replicas { starts[id] = Offset(start) }
    }
}

extension ClusterImage {
    /// The replicas with the oldest records that a `Reupload` has yet to upload, and the offset of the first.
    package func reuploadHolders(of key: TopicIDPartition) -> (brokers: [BrokerID], start: Offset)? {
        guard let reupload = remote.reupload(of: key), let state = partitions[key] else { return nil }
        let uploaded = remote[key]?.evictableEnd ?? 0
        let start = { (id: BrokerID) in
            reupload.starts[id].map { max($0, uploaded) } ?? (state.isr.contains(id) ? uploaded : nil)
        }
        return state.replicas.compactMap(start).min().map { first in
            (state.replicas.filter { start($0) == first }, first)
        }
    }

    /// The offsets that no replica has any more, after earlier ones were uploaded. Readers cannot pass them, so the
    /// `Reupload` waits for a trim.
    package func reuploadGap(of key: TopicIDPartition) -> Range<Offset>? {
        guard let start = reuploadHolders(of: key)?.start, let end = remote[key]?.manifest?.end, end < start
        else { return nil }
        return end..<start
    }

    /// A replica that a reassignment to `target` must not remove. Another holder is no substitute, because it may not
    /// have reported its start yet.
    package func reuploadHolder(of key: TopicIDPartition, removedBy target: [BrokerID]) -> BrokerID? {
        reuploadHolders(of: key)?.brokers.first { !target.contains($0) }
    }

    /// A replica that must lead, if `target` has none of the `reuploadHolders`.
    package func reuploadHolder(of key: TopicIDPartition, missingFrom target: [BrokerID]) -> BrokerID? {
        reuploadHolders(of: key).flatMap {
            $0.brokers.contains(where: target.contains) ? nil : $0.brokers.first
        }
    }
}
