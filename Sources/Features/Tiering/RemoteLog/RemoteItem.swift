import CommitLog
package import Metadata
package import Ports
import Records
import Vocabulary

/// A range of an object that is read, verified and cached as a whole.
package struct RemoteItem: Hashable, Sendable {
    enum Content { case batches, chunks, aborted, page, manifest, producers }

    /// Only the field of the item's content is set.
    package struct Value: Sendable {
        var bytes: [UInt8] = []
        var manifest: RemoteManifest = RemoteManifest()
        var chunks: ChunkTable = ChunkTable()
        /// By the offset of their marker.
        var aborted: [(transaction: AbortedTransaction, marker: Offset)] = []
    }

    package let partition: TopicIDPartition
    package let name: ObjectName
    let content: Content
    package let range: ObjectRange
    /// For a part of a block, the checksum of the bytes before it, which that of `range` continues.
    var seed: UInt32 = 0
    /// See `RemoteObjects.cacheScope`.
    var cacheScope: UInt64 = 0

    package var key: String {
        let kind: BucketLayout.Kind =
            switch content {
            case .batches, .chunks: .log
            case .aborted: .aborted
            case .page: .page
            case .manifest, .producers: .manifest
            }
        return BucketLayout.key(name, kind, of: partition)
    }

    /// Within the object at `key`.
    package var storedBytes: Range<Int> {
        let start = Int(name.pack?.position ?? 0)
        return start + range.bytes.lowerBound..<start + range.bytes.upperBound
    }

    package var hasRecords: Bool { content == .batches }

    /// Whether both are records, and this begins in the object where the other ends.
    package func follows(_ other: RemoteItem) -> Bool {
        hasRecords && other.hasRecords && name == other.name && partition == other.partition
            && range.bytes.lowerBound == other.range.bytes.upperBound
    }

    /// An estimate of its memory in the cache.
    var cost: Int { 2048 + Int(range.byteCount) * (hasRecords ? 1 : 3) }

    package func decode(_ bytes: [UInt8]) -> Result<Value, ObjectError> {
        guard bytes.count == range.byteCount, crc32c(bytes.span.bytes, seed: seed) == range.checksum else {
            return .failure(ObjectError(.corrupt, "\(key) is corrupt in bytes \(storedBytes)"))
        }
        if content == .batches || content == .producers { return .success(Value(bytes: bytes)) }
        var input = FieldReader(slice: bytes[...])
        do throws(FieldError) {
            if content == .chunks { return .success(Value(chunks: try ChunkTable(from: &input))) }
            if content != .aborted { return .success(Value(manifest: try RemoteManifest.decode(&input))) }
            try input.version()
            return .success(
                Value(
                    aborted: try input.array { input throws(FieldError) in
                        try (
                            AbortedTransaction(
                                producerID: input.zigzag64(), firstOffset: Offset(input.zigzag64())),
                            Offset(input.zigzag64())
                        )
                    }))
        } catch {
            return .failure(ObjectError(.corrupt, "\(key) cannot be decoded: \(error)"))
        }
    }

    static func encode(aborted: [(transaction: AbortedTransaction, marker: Offset)]) -> [UInt8] {
        var out = FieldWriter()
        out.putVersion()
        out.put(aborted) { out, entry in
            for value in [
                entry.transaction.producerID, entry.transaction.firstOffset.value, entry.marker.value,
            ] { out.put(zigzag: value) }
        }
        return out.bytes
    }
}

extension ObjectRange {
    init(of bytes: [UInt8], at position: Int = 0) {
        self.init(position: position, byteCount: bytes.count, checksum: crc32c(bytes.span.bytes))
    }
}
