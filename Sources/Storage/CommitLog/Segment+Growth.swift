import Ports
import Records
import Vocabulary

/// When the active segment rolls, preallocates and starts its writeback.
extension Segment {
    private static let writebackBytes: Int64 = 512 << 10
    /// Linux gives aligned writes larger folios, and a partial page would be written twice.
    private static let writebackAlignment: Int64 = 64 << 10
    private static let zeroFillBytes: ClosedRange<Int64> = 16 << 10...1 << 20
    private static let zeros: [UInt8] = Array(repeating: 0, count: Int(zeroFillBytes.lowerBound))

    /// - Parameter stagedBytes: of earlier batches of the same append, which `size` does not include yet.
    func mustRoll(before header: BatchHeader, stagedBytes: Int, _ config: LogConfig, now: Timestamp) -> Bool {
        guard canHold(header.lastOffset) else { return true }
        let used = size + Int64(stagedBytes)
        if used == 0 { return false }
        if wasCut || used + Int64(header.sizeInBytes) > min(config.segmentBytes, Int64(Int32.max)) {
            return true
        }
        let (counts, indexBytesMax) = (indexes.counts, Int(max(config.segmentIndexBytes, 64)))
        if counts.offsets * OffsetEntry.byteCount >= indexBytesMax
            || (counts.times + 1) * TimeEntry.byteCount > indexBytesMax
        {
            return true
        }
        // As in Kafka, the records' timestamps count if they have any.
        let ageMs = firstTimestamp.flatMap { $0 >= 0 ? header.maxTimestamp.subtracting($0) : nil }
        return ageMs ?? now.milliseconds - createdAt.milliseconds > rollAfterMs(config)
    }

    /// `segment.ms`, less a jitter that is constant for the segment.
    func rollAfterMs(_ config: LogConfig) -> Int64 {
        Self.rollAfterMs(config, directory: directory, baseOffset: baseOffset)
    }

    static func rollAfterMs(_ config: LogConfig, directory: @autoclosure () -> String, baseOffset: Offset)
        -> Int64
    {
        // The active segment is not compacted.
        if config.cleanupCompact, config.maxCompactionLagMs < config.segmentMs {
            return config.maxCompactionLagMs
        }
        guard config.segmentJitterMs > 0 else { return config.segmentMs }
        var seed = UInt64(bitPattern: baseOffset.value)
        for byte in directory().utf8 { seed = seed &* 0x100_0000_01B3 ^ UInt64(byte) }
        var generator = SeededGenerator(seed: seed)
        return config.segmentMs
            - min(Int64.random(in: 0..<config.segmentJitterMs, using: &generator), config.segmentMs)
    }

    /// The tail takes only bytes whose blocks are allocated, so that neither its write nor a replay of the journal
    /// after a kill can find the disk full.
    func tailHasRoom(for byteCount: Int, _ budget: TailBudget) -> Bool {
        isReserved && size + Int64(byteCount) <= reservedUpTo && budget.hasRoom(for: byteCount)
            && Int(size - (tail?.unwrittenFrom ?? size)) + byteCount <= SegmentTail.bytesMax
    }

    /// Reserves blocks for an append and those after it, for the tail and because ext4 then writes a fifth to a
    /// third faster. A small segment doubles its reservation. A failure does no harm.
    func preallocate(
        for byteCount: Int, _ config: LogConfig, tail budget: TailBudget?, _ space: ReservedSpace?,
        _ disk: any Disk
    ) {
        let (end, step) = (size + Int64(byteCount), config.reserveStepBytes)
        guard end > reservedUpTo, !config.fillsAhead else { return }
        var ahead = budget.map { min(max(end, $0.reservationBytesMin), Int64(SegmentTail.bytesMax)) } ?? 0
        if step > 0, end >= step / 16 { ahead = end >= 16 * step ? 4 * step : step }
        ahead = min(config.preallocate ? .max : ahead, config.segmentBytes - end)
        grant = nil
        if let space, ahead > 0 {
            grant = space.grant(upTo: ahead)
            ahead = grant?.byteCount ?? 0
        }
        if ahead > 0 { (isReserved, reservedUpTo) = (disk.reserve(log, upTo: end + ahead), end + ahead) }
    }

    func releaseReservation(_ disk: any Disk) throws(DiskError) {
        if reservedUpTo > size {
            try tail?.flush()
            try disk.truncate(log, to: size)
        }
        reservedUpTo = 0
    }

    /// Keeps about a quarter of the segment's size ahead. The next append or fsync reports a failing disk.
    func fillWithZeros(_ config: LogConfig, _ disk: any Disk) {
        let ahead = min(max(size / 4, Self.zeroFillBytes.lowerBound), Self.zeroFillBytes.upperBound)
        let (start, end) = (max(size, reservedUpTo), min(config.segmentBytes, size + ahead))
        guard size + ahead / 2 > reservedUpTo, start < end else { return }
        Self.zeros.withUnsafeBytes { zeros in
            let count = Int(end - start)
            var pieces = Array(repeating: zeros, count: count / zeros.count)
            pieces.append(UnsafeRawBufferPointer(rebasing: zeros[..<(count % zeros.count)]))
            try? disk.write(pieces, to: log, at: start)
        }
        reservedUpTo = end
    }

    /// The next range to write back. Otherwise a late fsync would have so much to write that the journal stalls.
    func takeWriteback() -> Range<Int64>? {
        guard let start = writtenBackUpTo else {
            // Staggers partitions that grow together.
            let hash = directory.utf8.reduce(UInt64(0)) { $0 &* 33 &+ UInt64($1) }
            writtenBackUpTo = size - Int64((hash &* 0x9E37_79B9_7F4A_7C15) >> 32) % Self.writebackBytes
            return nil
        }
        let end = size / Self.writebackAlignment * Self.writebackAlignment
        guard end - start >= Self.writebackBytes else { return nil }
        writtenBackUpTo = end
        return max(0, start)..<end
    }
}
