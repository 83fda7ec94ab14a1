package import Records
package import Vocabulary

/// Identifies a record, to check that two logs have the same one at an offset.
package struct RecordFingerprint: Equatable, Sendable {
    package let offset: Int64
    package let timestamp: Int64
    private let key: UInt32?
    private let value: UInt32?

    fileprivate init(_ record: RecordView, _ header: BatchHeader, _ payload: RawSpan) {
        (offset, timestamp) = (header.offset(of: record), header.timestamp(of: record))
        if let range = record.key { key = crc32c(payload.extracting(range)) } else { key = nil }
        if let range = record.value { value = crc32c(payload.extracting(range)) } else { value = nil }
    }
}

extension FetchedChunk {
    package struct Mirrored: Sendable {
        package var run: MirrorRun
        /// The source's leader epoch at the end of the run; nil if the run ends in a gap.
        package var lastEpoch: Int32?
        /// The first offset that compaction has removed.
        package var firstRemoved: Int64?
    }

    /// The committed records from `from` on. Aborted records and transaction markers become gaps.
    package func mirrored(deleting deletions: MirrorRun.Deletions = .init()) throws(RecordError) -> Mirrored {
        var result = Mirrored(run: MirrorRun(at: from.value, deleting: deletions))
        try forEachBatch { batch, header, isCommittedData throws(RecordError) in
            guard header.nextOffset > result.run.end else { return true }
            if header.baseOffset > result.run.end || header.recordCount <= header.lastOffsetDelta {
                result.firstRemoved = result.firstRemoved ?? result.run.end
            }
            let fits =
                isCommittedData
                ? try result.run.append(batch, header) : result.run.skip(to: header.nextOffset)
            result.lastEpoch = fits ? header.partitionLeaderEpoch : nil
            return fits
        }
        return result
    }

    /// The last committed record before `offset`.
    package func lastRecord(before offset: Offset) throws(RecordError) -> RecordFingerprint? {
        var found: RecordFingerprint?
        try forEachBatch { batch, header, isCommittedData throws(RecordError) in
            guard header.baseOffset < offset.value else { return false }
            guard isCommittedData, header.recordCount > 0 else { return true }
            try withPayload(of: batch, header: header, limit: 128 << 20) { payload throws(RecordError) in
                var last: RecordView?
                try Records.forEachRecord(in: payload, count: header.recordCount) {
                    if header.offset(of: $0) < offset.value { last = $0 }
                }
                if let last { found = RecordFingerprint(last, header, payload) }
            }
            return true
        }
        return found
    }

    /// What the complete batches cover; nil if there is none.
    package func offsets() throws(RecordError) -> Range<Int64>? {
        var range: Range<Int64>?
        try forEachBatch { _, header, _ throws(RecordError) in
            range = min(range?.lowerBound ?? .max, header.baseOffset)..<header.nextOffset
            return true
        }
        return range
    }

    /// Ignores an incomplete batch at the end. `body` returns whether to continue.
    private func forEachBatch(
        _ body: (RawSpan, BatchHeader, _ isCommittedData: Bool) throws(RecordError) -> Bool
    )
        throws(RecordError)
    {
        let all = bytes.span.bytes
        var abortedBatches = AbortedBatches(aborted)
        var at = 0
        while at < all.byteCount {
            let header: BatchHeader
            do { header = try BatchHeader(all, at: at) } catch {
                if case .truncated = error { return }
                throw error
            }
            guard header.sizeInBytes <= all.byteCount - at else { return }
            guard (0..<1 << 62).contains(header.baseOffset), header.lastOffsetDelta >= 0,
                header.recordCount >= 0
            else { throw .badRecord(at: at) }
            let batch = all.extracting(at..<at + header.sizeInBytes)
            // The copy gets a new checksum, which must not hide corruption.
            let computed = crc32c(batch.extracting(BatchHeader.checksummedFrom..<header.sizeInBytes))
            guard computed == header.crc else { throw .badChecksum(stored: header.crc, computed: computed) }
            let isAborted = abortedBatches.contains(batch, header)
            guard try body(batch, header, !isAborted && !header.isControl) else { return }
            at += header.sizeInBytes
        }
    }
}
