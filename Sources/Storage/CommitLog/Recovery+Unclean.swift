import Ports
import Records
import Vocabulary

extension Recovery {
    enum Tail {
        /// Batches and index agree; where the segment's offsets end.
        case sound(Offset)
        case indexDamaged
        case logDamaged(position: Int64, detail: String)
    }

    /// Checks the index's last entry, and the batches from there to the end of the file.
    func tail(of segment: Segment) throws(DiskError) -> Tail {
        guard try segment.index.open(disk) else { return .indexDamaged }
        let last = try segment.index.last(disk)
        var position = Int64(last?.position ?? 0)
        guard position >= 0, last == nil || position < segment.size else { return .indexDamaged }
        var expectedLast = last.map { segment.baseOffset.value + Int64($0.relativeOffset) }
        var end = segment.baseOffset
        segment.bytesSinceEntry = 0
        var scanner = BatchScanner(
            disk: disk, file: segment.file, end: segment.size, chunk: min(log.config.indexIntervalBytes, 1 << 20) + 512)
        while true {
            switch try scanner.header(at: position) {
            case .end: return .sound(end)
            case .damaged(let detail):
                return expectedLast == nil ? .logDamaged(position: position, detail: detail) : .indexDamaged
            case .batch(let header):
                if let expected = expectedLast, expected != header.lastOffset { return .indexDamaged }
                expectedLast = nil
                // Here an entry should stand: the index was cut. Or the interval has changed, which must not make an append scan a closed log.
                if segment.bytesSinceEntry > log.config.indexIntervalBytes, !start.requiresExactRange { return .indexDamaged }
                segment.bytesSinceEntry += header.sizeInBytes
                segment.tailTimestamp = max(segment.tailTimestamp, header.maxTimestamp)
                position += Int64(header.sizeInBytes)
                end = Offset(header.nextOffset)
            }
        }
    }

    /// Scans what lies behind the recovery point.
    mutating func openUnclean() throws {
        let point = start.recoveryPoint ?? log.segments[0].baseOffset
        // Later epochs are found in the batches again.
        var trusted = log.sequencer.epochs
        _ = trusted.truncate(to: point)
        // The file must lose them too, since they may have been truncated before the crash.
        log.sequencer.setEpochs(trusted, changedFrom: point)
        // Unless retention has deleted them. An empty log must not claim an older epoch for its last offset.
        if point < log.segments[0].baseOffset { log.sequencer.setEpochs(LeaderEpochs(), changedFrom: point) }
        var end = log.segments[0].baseOffset
        var index = 0
        while index < log.segments.count {
            let segment = log.segments[index]
            let next = index + 1 < log.segments.count ? log.segments[index + 1].baseOffset : nil
            if let next, next <= point {
                end = try checkSealed(segment, next: next)
            } else {
                if index > 0, end < segment.baseOffset, segment.baseOffset > point, try !acceptGap(from: end, before: index) {
                    try checkEnd(end, of: log.segments[index - 1])
                    if let durable = start.durableOffset, end < durable {
                        throw LogError.corrupted(
                            path: segment.path, offset: end, position: 0,
                            detail: "offsets \(end) to \(segment.baseOffset) are missing; "
                                + "the log was durable up to offset \(durable)")
                    }
                    try save(DroppedTail(of: log, segmentIndex: index - 1, position: log.segments[index - 1].size, offset: end))
                    try dropSegments(from: index)
                    break
                }
                end = try scanSegment(index, point: point, next: next)
            }
            index += 1
        }
        try checkEnd(end, of: log.active)
        log.store.syncs.recovered(upTo: min(point, end), wasClean: false)
        if let point = start.recoveryPoint, end < point {
            report.warnings.append("the log ends at offset \(end), but was fsynced up to \(point)")
        }
        // The crash may have left blocks reserved, which no budget counts.
        if log.active.size > 0 { try disk.truncate(log.active.log, to: log.active.size) }
        if !areEpochsKnown, point > log.segments[0].baseOffset { try rebuildEpochs() }
        log.sequencer.setEnd(end)
        try rebuildProducers(abortedFrom: log.recoveryPoint)
        if report.droppedBatches > 0, start.acceptsMissingSegments, case let open = log.sequencer.producers.openTransactions, !open.isEmpty {
            report.warnings.append(
                "the transactions that start at offsets \(open) may have lost their markers, and a later commit would include them; "
                    + "if so, stop their producers and run 'needletail transaction abort --start-offset'")
        }
        try log.snapshots.rewrite(after: log.recoveryPoint, in: log.store)
        if log.endOffset > log.syncedOffset { log.store.syncs.appended(at: now) }
    }

    /// Whether the log continues after the missing offsets.
    private mutating func acceptGap(from end: Offset, before index: Int) throws -> Bool {
        let (previous, next) = (log.segments[index - 1], log.segments[index].baseOffset)
        if check?.explainsGap(after: previous, next: next) ?? log.config.cleanupCompact { return true }
        let isTruncatedByOperator = inventory.debris.contains(OfflineTruncation.markerName(of: previous.baseOffset))
        guard start.acceptsMissingSegments, log.config.cleanupCompact || isTruncatedByOperator else { return false }
        if try isInterruptedDownload(at: end, after: previous) { return false }
        try refuseIfUploaded(.init(segment: previous.baseOffset, position: previous.size, detail: "offsets \(end) to \(next) are missing"), upTo: next)
        hasAcceptedGap = true
        report.warnings.append("offsets \(end) to \(next) are missing; the partition has no other intact replica and continues without them")
        return true
    }

    /// The log was not durable beyond `end`, and has nothing that the bucket lacks.
    private func isInterruptedDownload(at end: Offset, after previous: Segment) throws(DiskError) -> Bool {
        let last: Segment = log.active
        guard last.baseOffset <= start.backupEnd, check?.missingTail(after: end, in: previous.baseOffset) == nil else { return false }
        return try last.soundBatches(disk, behind: -1, expected: last.baseOffset).last?.end ?? 0 <= start.backupEnd
    }

    private mutating func checkEnd(_ end: Offset, of segment: Segment) throws(LogError) {
        try handle(check?.missingTail(after: end, in: segment.baseOffset, size: segment.size))
    }

    /// Makes the next fsync cover bytes that may be in the page cache only, and marked clean.
    private func rewrite(_ segment: Segment, from position: Int64, hasGrown: Bool) throws(DiskError) {
        if Canary.trustsPageCache.isChosen { return }
        try disk.rewrite(segment.log, from: position)
        for file in segment.indexes.files { disk.discardWriteErrors(of: file) }
        // Later index entries are rebuilt, but the last time entry can be younger than the offset that it names.
        guard hasGrown, let times = segment.times.file else { return }
        try disk.rewrite(times, from: Int64(max(0, segment.times.flushedCount - 1) * TimeEntry.byteCount))
    }

    /// A segment below the recovery point: its batches are trusted, its index is looked at.
    private mutating func checkSealed(_ segment: Segment, next: Offset) throws -> Offset {
        var end = segment.baseOffset
        if segment.size > 0 {
            let found = hasIndexes(segment) ? try tail(of: segment) : .indexDamaged
            switch found {
            case .sound(let offset): end = offset
            case .indexDamaged:
                end = try log.indexes.rebuild(segment)
                report.rebuiltIndexes += 1
            case .logDamaged(let position, let detail):
                throw LogError.corrupted(path: segment.path, offset: end, position: position, detail: detail)
            }
            try checkTimes(segment)
        }
        if end > next {
            throw LogError.corrupted(
                path: segment.path, offset: next, position: segment.size,
                detail: "the segment ends at offset \(end) and overlaps the next segment, which starts at \(next)")
        }
        if end < next, check?.explainsGap(after: segment, next: next) == false { try checkEnd(end, of: segment) }
        if end < next, !log.config.cleanupCompact {
            report.warnings.append("offsets \(end) to \(next) are missing before segment \(next)")
        }
        return end
    }

    private mutating func checkTimes(_ segment: Segment) throws {
        guard !segment.areTimesKnown else { return }
        let next = log.segments[log.segments.index(for: segment.baseOffset) + 1].baseOffset
        guard try !segment.loadTimes(disk, end: next) || !timesRise(segment) else { return }
        try rebuild(segment)
    }

    private func timesRise(_ segment: Segment) throws(DiskError) -> Bool {
        var last: TimeEntry?
        var rise = true
        try segment.times.forEach(disk) { entry in
            if entry.relativeOffset < 0 { rise = false }
            if let last, entry.timestamp <= last.timestamp || entry.relativeOffset <= last.relativeOffset {
                rise = false
            }
            last = entry
        }
        return rise
    }

    private func positionsRise(_ segment: Segment, below relative: Int64) throws(DiskError) -> Bool {
        var last: OffsetEntry?
        var rise = true
        try segment.index.forEach(disk) { entry in
            if let last {
                // Behind the recovery point a page of the index may be missing: those entries go anyway.
                let isTrusted =
                    Int64(last.relativeOffset) < relative && Int64(entry.relativeOffset) < relative
                if entry.relativeOffset <= last.relativeOffset || entry.position <= last.position {
                    if isTrusted { rise = false }
                }
            }
            if entry.relativeOffset < 0 || entry.position < 0 { rise = false }
            last = entry
        }
        return rise
    }

    /// Reads and checks a segment's batches from the recovery point on.
    /// - Returns: where its offsets end.
    private mutating func scanSegment(_ index: Int, point: Offset, next: Offset?) throws -> Offset {
        let segment = log.segments[index]
        var position: Int64 = 0
        var end = segment.baseOffset
        if point > segment.baseOffset {
            (position, end) = try trustedPart(of: segment, below: point)
            if start.mayHaveHole, !start.acceptsMissingSegments { try verifyChecksums(of: segment, upTo: position) }
        } else {
            try log.indexes.clear(segment)
            segment.areTimesKnown = true
        }
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size, chunk: Int(min(256 << 10, segment.size)))
        // The replay has just written and fsynced what the journal had.
        var (durableBytes, checkpointedBytes) = (position, position)
        var hasGap: Bool = false
        scan: while true {
            var found = try scanner.checkedHeader(at: position)
            if case .batch(let header) = found {
                if header.baseOffset < end.value || !segment.canHold(header.lastOffset) {
                    found = .damaged("unexpected base offset \(header.baseOffset) after offset \(end)")
                } else if !hasGap, position > 0, isRaised(header, after: end, at: position, in: segment) {
                    throw LogError.corrupted(path: segment.path, offset: end, position: position, detail: "unexpected base offset \(header.baseOffset) in the last batch")
                } else if let next, header.nextOffset > next.value {
                    throw LogError.corrupted(
                        path: segment.path, offset: Offset(header.baseOffset), position: position,
                        detail:
                            "offset \(header.lastOffset) overlaps the next segment, which starts at \(next)"
                    )
                }
            }
            switch found {
            case .end: break scan
            case .batch(let header):
                segment.note(header, at: position, interval: log.config.indexIntervalBytes)
                log.sequencer.noteEpoch(of: header)
                if header.baseOffset > end.value { hasGap = true }
                end = Offset(header.nextOffset)
                position += Int64(header.sizeInBytes)
                report.batchesScanned += 1
                report.bytesScanned += Int64(header.sizeInBytes)
                if end <= start.durableOffset ?? 0 { durableBytes = position }
            case .damaged(let detail):
                if try !cutFill(segment, at: position) { try cutOrReport(index, at: position, end, detail) }
                break scan
            }
        }
        try rewrite(segment, from: durableBytes, hasGrown: next != nil || position > checkpointedBytes)
        // The replica will vouch for these bytes, and only an fsync shows that the disk takes them.
        if start.cachesWrites, start.keptPageCache, position > durableBytes { mustSync.append(.file(segment.log)) }
        if index < log.segments.count - 1 {
            try log.indexes.seal(segment)
            log.store.syncs.add(segment.log)
        }
        return end
    }

    /// Whether the log's last batch, which no successor confirms, follows a gap that one flipped bit explains.
    /// Other replicas would take such a log for the longest. The gap may be real if the log was once compacted, so the batch must not be truncated.
    private func isRaised(_ header: BatchHeader, after end: Offset, at position: Int64, in segment: Segment) -> Bool {
        (header.baseOffset ^ end.value).nonzeroBitCount == 1 && segment === log.active && position + Int64(header.sizeInBytes) == segment.size
            && check != nil && !start.acceptsMissingSegments && !log.config.cleanupCompact
            && Offset(header.nextOffset) > max(start.durableOffset ?? 0, log.checkpoints?.marks(of: log.topicPartition, log.topicID).highWatermark ?? 0)
    }

    private func verifyChecksums(of segment: Segment, upTo limit: Int64) throws {
        var scanner = BatchScanner(disk: disk, file: segment.file, end: limit, chunk: 256 << 10)
        var (position, offset) = (Int64(0), segment.baseOffset)
        while true {
            switch try scanner.checkedHeader(at: position) {
            case .end: return
            case .damaged(let detail): throw LogError.corrupted(path: segment.path, offset: offset, position: position, detail: detail)
            case .batch(let header): (position, offset) = (position + Int64(header.sizeInBytes), Offset(header.nextOffset))
            }
        }
    }

    /// Below the recovery point index entries are exact, or damaged; those above it are dropped and made anew.
    /// - Returns: where the batch of the recovery point begins, and the offset there.
    private mutating func trustedPart(of segment: Segment, below point: Offset) throws -> (Int64, Offset) {
        let relative = point - segment.baseOffset
        try segment.index.open(disk)
        try segment.times.open(disk)
        var isSound = try hasIndexes(segment) && positionsRise(segment, below: relative)
        if isSound {
            let kept = try segment.index.last(disk) { Int64($0.relativeOffset) < relative }
            let time = try segment.times.last(disk) { Int64($0.relativeOffset) < relative }
            try segment.index.truncate(toCount: kept.map { $0.0 + 1 } ?? 0, disk)
            try segment.times.truncate(toCount: time.map { $0.0 + 1 } ?? 0, disk)
            isSound = try timesRise(segment)
            segment.resetTimes(to: time?.1)
            segment.bytesSinceEntry = 0
            segment.areTimesKnown = true
            if isSound, let place = try walkTrusted(segment, from: kept?.1, to: point) { return place }
        }
        // Made anew from the segment's beginning.
        try log.indexes.clear(segment)
        segment.areTimesKnown = true
        report.rebuiltIndexes += 1
        if let place = try walkTrusted(segment, from: nil, to: point, strict: false) { return place }
        return (0, segment.baseOffset)
    }

    /// - Returns: nil when the index does not fit the batches.
    private mutating func walkTrusted(
        _ segment: Segment, from entry: OffsetEntry?, to point: Offset, strict: Bool = true
    ) throws -> (Int64, Offset)? {
        var position = Int64(entry?.position ?? 0)
        guard entry == nil || position < segment.size else { return nil }
        var end = segment.baseOffset
        var expectedLast = entry.map { segment.baseOffset.value + Int64($0.relativeOffset) }
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
        while end < point {
            switch try scanner.header(at: position) {
            case .end: return (position, end)
            case .damaged(let detail):
                if expectedLast != nil { return nil }
                throw LogError.corrupted(
                    path: segment.path, offset: end, position: position,
                    detail: "\(detail); the log was fsynced up to offset \(point)")
            case .batch(let header):
                if let expected = expectedLast, expected != header.lastOffset { return nil }
                // The time index covers every indexed batch, unless it was shortened.
                if expectedLast != nil, segment.maxTimestamp < header.maxTimestamp { return nil }
                expectedLast = nil
                // Compaction leaves the active segment alone, so one of its batches ends at the recovery point.
                if header.nextOffset > point.value, end.value + Int64(header.lastOffsetDelta) + 1 == point.value, segment === log.active,
                    check != nil, !start.acceptsMissingSegments, start.clean || header.baseOffset != point.value
                {
                    throw LogError.corrupted(
                        path: segment.path, offset: end, position: position,
                        detail: "unexpected base offset \(header.baseOffset); the log was fsynced up to offset \(point)")
                }
                if header.baseOffset >= point.value { return (position, end) }
                if strict, segment.bytesSinceEntry > log.config.indexIntervalBytes { return nil }
                segment.note(header, at: position, interval: log.config.indexIntervalBytes)
                position += Int64(header.sizeInBytes)
                end = Offset(header.nextOffset)
                report.batchesScanned += 1
                report.bytesScanned += Int64(BatchHeader.byteCount)
            }
        }
        return (position, end)
    }
}
