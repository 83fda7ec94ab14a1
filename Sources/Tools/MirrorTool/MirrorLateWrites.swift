import Admin
import Client
import CommandSupport
import Messages
import MirrorCopy
import Records
import Vocabulary

/// Finds records that the source got after a promotion.
///
/// Nothing stores where the copy ended, and both logs may have grown since. They have the same records up to that
/// offset and different ones after it, so a binary search finds it.
final class MirrorLateWrites {
    struct Finding {
        let place: TopicPartition
        let sourceEnd: Int64
        /// The first offset that is known to be only on the source.
        var missingFrom: Int64?
        /// Why the newest records before that could not be compared.
        var doubt: String?

        var lag: Int64? { missingFrom.map { sourceEnd - $0 } ?? (doubt == nil ? 0 : nil) }

        var message: String? {
            guard let missingFrom else {
                return doubt.map {
                    "\(place): cannot tell whether the source got records after the promotion: \($0)"
                }
            }
            return
                "\(place) has records on the source that the promoted topic lacks, from offset \(missingFrom)"
                + "\(doubt == nil ? "" : " or earlier") to \(sourceEnd - 1); stop its producers there, and "
                + "produce those records again"
        }
    }

    private enum Match {
        /// Up to this offset.
        case same(end: Int64)
        case unknown(end: Int64, RecordFingerprint)
        case missing(from: Int64)
        case noRecord
    }

    private let source: MirrorCluster
    private let target: MirrorCluster

    /// - Parameter side: the cluster whose records are looked for in the other. It is called the source here.
    init(_ link: MirrorLink, of side: MirrorCopier.Side = .source) {
        (source, target) = (
            MirrorCluster(link: link, side: side),
            MirrorCluster(link: link, side: side == .source ? .target : .source)
        )
    }

    /// - Returns: one finding for each of the source's partitions of these promoted topics.
    func find(in topics: [MirrorInventory.Topic]) throws -> [Finding] {
        let topics = topics.filter { $0.source != nil }
        if topics.isEmpty { return [] }
        let atSource = try source.bounds(of: topics.flatMap { $0.places(in: $0[source.side]) })
        let atTarget = try target.bounds(of: topics.flatMap { $0.places(in: $0[target.side]) })
        return try topics.flatMap { topic in
            try topic.places(in: topic[source.side]).map { place in
                let own = topic.isRecreated && !topic.isOriginal ? nil : atTarget[place]
                return try search(place, of: topic, atSource[place]!, own ?? 0..<0)
            }
        }
    }

    private func search(
        _ place: TopicPartition, of topic: MirrorInventory.Topic, _ atSource: Range<Int64>,
        _ atTarget: Range<Int64>
    ) throws -> Finding {
        var finding = Finding(place: place, sourceEnd: atSource.upperBound)
        var (low, high) = (atSource.lowerBound, atSource.upperBound)
        // Usually the last record settles it. The last offset may be a transaction marker.
        var offset = max(low, high - 2)
        while low < high {
            do {
                switch try compare(place, of: topic, firstBatchIn: offset..<high, atTarget) {
                case .same(let end): (low, finding.doubt) = (end, nil)
                case .unknown(let end, let record):
                    low = end
                    finding.doubt =
                        "its record at offset \(record.offset), of \(utcText(milliseconds: record.timestamp)), "
                        + "may have been deleted or compacted on the target"
                case .missing(let from):
                    (high, finding.missingFrom) = (min(offset, from), max(from, atSource.lowerBound))
                case .noRecord: high = offset
                }
            } catch let error as MirrorError where !error.isUnreachable {
                finding.doubt = error.message
                break
            } catch let error as RecordError {
                finding.doubt = "a batch near offset \(offset) cannot be read (\(error))"
                break
            }
            offset = low + (high - low) / 2
        }
        if finding.message == nil, atSource.lowerBound > atTarget.upperBound {
            finding.doubt =
                "it has deleted offsets \(atTarget.upperBound) to \(atSource.lowerBound - 1), which the target never had"
        }
        return finding
    }

    /// Looks for the last record of the source's first committed batch in the target.
    private func compare(
        _ place: TopicPartition, of topic: MirrorInventory.Topic, firstBatchIn offsets: Range<Int64>,
        _ atTarget: Range<Int64>
    ) throws -> Match {
        var cursor = offsets.lowerBound
        while cursor < offsets.upperBound {
            let (chunk, stable) = try fetch(place, of: topic, at: cursor, source)
            // A promotion refuses open transactions, so this one is later.
            guard let batch = try chunk.offsets() else { return .missing(from: stable) }
            if batch.lowerBound >= offsets.upperBound { break }
            cursor = max(cursor + 1, batch.upperBound)
            guard let record = try chunk.lastRecord(before: Offset(cursor)) else { continue }
            if record.offset >= atTarget.upperBound { return .missing(from: batch.lowerBound) }
            if record.offset < atTarget.lowerBound { return .unknown(end: cursor, record) }
            let own = try fetch(place, of: topic, at: record.offset, target).chunk.lastRecord(
                before: Offset(record.offset + 1))
            if own == record { return .same(end: cursor) }
            return topic.isCompacted && own?.offset != record.offset
                ? .unknown(end: cursor, record) : .missing(from: batch.lowerBound)
        }
        return .noRecord
    }

    /// - Returns: one batch, or none if an open transaction at `stable` hides it.
    private func fetch(
        _ place: TopicPartition, of topic: MirrorInventory.Topic, at offset: Int64, _ cluster: MirrorCluster
    ) throws -> (chunk: FetchedChunk, stable: Int64) {
        // A broker returns the first batch whatever the size limit (KIP-74).
        var request = AdminRequests.fetch([place: offset], partitionBytesMax: 1)
        request.isolationLevel = cluster.side == source.side ? 1 : 0
        var leader = topic[cluster.side]?.partitions[Int(place.partition)]
            .leader
        return try cluster.retrying {
            let broker = try leader.take() ?? cluster.metadata()[place]?.leader ?? .none
            if broker == .none { throw ClientError.broker(.leaderNotAvailable, "\(place) has no leader") }
            let response = try cluster.connection.call(
                request, to: .broker(broker), versionMin: 4, versionMax: 12)
            // A throttled response has no partitions.
            let empty = ClientError.broker(.offsetNotAvailable, "\(place)")
            guard let data = response.responses.first?.partitions.first else { throw empty }
            if data.errorCode != 0 { throw ClientError.broker(.of(data.errorCode), "\(place)") }
            let chunk = FetchedChunk(data, of: place, from: offset)
            let isHidden = data.lastStableOffset <= offset && data.lastStableOffset < data.highWatermark
            if try chunk.offsets() == nil, !isHidden { throw empty }
            return (chunk, data.lastStableOffset)
        }
    }
}
