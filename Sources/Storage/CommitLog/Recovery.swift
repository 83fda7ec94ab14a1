import Ports
import Records
import Vocabulary

/// One opening of one log.
struct Recovery {
    let log: Log
    let start: RecoveryStart
    let inventory: Inventory
    let now: Timestamp
    var report = RecoveryReport()
    /// What was cut or removed must stay so: after the next loss of power it would be found among newer data.
    var mustSync: [SyncTarget] = []
    /// The epochs' checkpoint was there and sound.
    var areEpochsKnown = false
    var hasAcceptedGap: Bool = false
    /// Nil for the metadata log, which the quorum verifies.
    let check: SegmentCheck?

    var disk: any Disk { log.disk }
    private var segments: [Segment] { log.store.segments }

    init(log: Log, start: RecoveryStart, inventory: Inventory, now: Timestamp) throws(DiskError) {
        check = log.checkpoints == nil || Canary.ignoresMissingSegments.isChosen ? nil : try SegmentCheck(log, start, inventory)
        self.log = log
        self.start = start
        self.inventory = inventory
        self.now = now
    }

    @_optimize(none)
    mutating func run() throws {
        try handle(check?.missingSegment())
        try recordCompactions()
        try openSegments()
        try handle(check?.shortenedSegment())
        let lacksAborted = check?.lacksAbortedTransactions ?? false
        for segment in segments.dropLast() where try hasIndexes(segment) && check?.hasShortenedIndex(segment) == true { try rebuild(segment) }
        try loadEpochs()
        log.snapshots = SnapshotFiles(offsets: inventory.snapshots)
        if try !openClean() { try openUnclean() }
        try verifyLastEpoch()
        try loadTransactions(lacksAborted: lacksAborted)
        if hasAcceptedGap, log.sequencer.producers.states.values.contains(where: { $0.coordinatorEpoch >= 0 || $0.currentTransactionStart >= 0 }) {
            report.warnings.append(
                "the missing records may include transaction markers, so a transaction that began before them can change its outcome; "
                    + "see 'Lost transaction markers' in the manual")
        }
        for target in mustSync { try disk.sync(target) }
        log.store.finishRecovery()
        try settleStart()
        if inventory.hasProgress { try log.loadProgress() }
        try log.loadRemovals(isStored: inventory.hasRemovals, probes: start.mayPredateRemovalHistory, now: now)
        log.reader.show(log.compaction.removals)
        if inventory.hasRemovals, !log.compaction.areRemovalsStored { report.warnings.append("\(log.removalsPath) is corrupt; rebuilt it from the batches") }
    }

    /// Throws, unless there is no other replica to repair the loss from.
    mutating func handle(_ loss: SegmentCheck.Loss?) throws(LogError) {
        guard let loss else { return }
        let path = LogPaths.file(log.directory, loss.segment, ".log")
        guard start.acceptsMissingSegments else {
            throw .corrupted(path: path, offset: loss.segment, position: loss.position, detail: loss.detail)
        }
        if let next = inventory.segments.filter({ $0 > loss.segment }).min() { try refuseIfUploaded(loss, upTo: next) }
        hasAcceptedGap = true
        // Only the first loss of each kind is reported.
        let last: Offset = max(loss.segment, check?.missingEntries.last?.baseOffset ?? 0, (report.gap?.upperBound ?? 0) + -1)
        if let end = inventory.segments.filter({ $0 > last }).min() ?? inventory.segments.max(), end > loss.segment {
            report.gap = min(loss.segment, report.gap?.lowerBound ?? end)..<end
        }
        report.warnings.append("\(path): \(loss.detail); the partition has no other intact replica and continues without these records")
    }

    mutating func refuseIfUploaded(_ loss: SegmentCheck.Loss, upTo end: Offset) throws(LogError) {
        guard start.uploaded.overlaps(loss.segment..<end) else { return }
        // Continuing from the bucket would give up the intact later segments.
        guard end <= start.readableUploadEnd ?? end else {
            return report.warnings.append("the bucket has the records before offset \(start.uploaded.upperBound); 'needletail topic restore --as' copies them")
        }
        throw .corrupted(
            path: LogPaths.file(log.directory, loss.segment, ".log"), offset: loss.segment, position: loss.position,
            detail: "\(loss.detail); the bucket has these records, see 'Recover a sole replica' in the manual")
    }

    /// The manifest must allow a compacted segment before recovery puts it in place.
    private func recordCompactions() throws(DiskError) {
        guard !inventory.compacted.isEmpty, let check, let manifest = check.manifest else { return }
        if let file = try log.store.manifest.write(manifest, firstOffset: check.startOffset) {
            defer { disk.close(file) }
            try disk.sync(.file(file))
        }
        try disk.sync(.directory(log.directory))
    }

    /// A `.txnindex` has no checksum. The zeros that a power loss can leave in it would hide committed records of producer 0.
    private func hasInvalidAbortedEntry() throws(DiskError) -> Bool {
        var (isInvalid, stable) = (false, Int64(0))
        for (index, segment) in segments.enumerated() where segment.abortedCount > 0 {
            var previous = segment.baseOffset.value - 1
            let end = log.segments.endOffset(at: index).value
            try segment.aborted.forEach(disk) { entry in
                if entry.lastOffset <= max(previous, entry.firstOffset) || entry.lastOffset >= end { isInvalid = true }
                // A reader stops at an entry whose last stable offset is past its range.
                if entry.firstOffset < stable { isInvalid = true }
                (previous, stable) = (entry.lastOffset, entry.lastStableOffset)
                if stable > previous.adding(1) { isInvalid = true }
            }
        }
        return isInvalid
    }

    private mutating func loadTransactions(lacksAborted: Bool) throws {
        let replay = ProducerReplay(log, now: now)
        let lacksAborted = try lacksAborted || hasInvalidAbortedEntry()
        if lacksAborted || !inventory.swapped.isEmpty || !inventory.compacted.isEmpty || segments.contains(where: { $0.indexes.usedAborted?.isDamaged == true }) {
            try replay.rebuildAbortedIndexes()
            // These entries are below the recovery point, so no later recovery would find them again.
            _ = try log.active.flushAborted(disk)
            mustSync += segments.compactMap(\.aborted.file).map(SyncTarget.file) + [.directory(log.directory)]
            if lacksAborted { report.rebuiltIndexes += 1 }
        }
        log.sequencer.restore(log.sequencer.producers, lastAborted: try replay.lastAborted())
    }

    private mutating func openSegments() throws {
        // A crash must not hide that the operator made a gap, so its marker stays until the recovery point has passed it.
        let sorted = inventory.segments.sorted()
        let neededMarkers = inventory.debris.isEmpty ? [] : zip(sorted, sorted.dropFirst()).filter { $1 > start.recoveryPoint ?? 0 }.map { OfflineTruncation.markerName(of: $0.0) }
        for name in inventory.debris where !neededMarkers.contains(name) {
            try disk.remove(log.directory + "/" + name)
            report.removedFiles.append(name)
        }
        var bases = inventory.segments
        for base in inventory.swapped where !bases.contains(base) {
            // Its originals are gone already: it is the data.
            for suffix in [".log", ".index", ".timeindex"] {
                let path = LogPaths.file(log.directory, base, suffix)
                if disk.exists(path + ".swap") { try disk.rename(path + ".swap", to: path) }
            }
            bases.append(base)
        }
        for base in inventory.splits {
            let path = LogPaths.file(log.directory, base, ".log")
            try disk.rename(path + LogPaths.split, to: path)
            try disk.sync(.directory(log.directory))
            bases.append(base)
        }
        for range in inventory.compacted { try finishCompaction(of: range, &bases) }
        bases.sort()
        try removeDeleted(&bases)
        for base in bases {
            let lacksIndexes =
                base == bases.last && inventory.swapped.isEmpty
                && ![inventory.indexes, inventory.timeIndexes, inventory.abortedIndexes].contains { $0.contains(base) }
            try log.store.openSegment(at: base, hasAborted: inventory.abortedIndexes.contains(base), lacksIndexes: lacksIndexes, now: now)
        }
        if bases.isEmpty {
            try log.store.createSegment(at: log.startOffset, now: now)
            if let point = start.recoveryPoint, point > log.startOffset {
                report.warnings.append(
                    "there are no segments, but the log was fsynced up to offset \(point)")
            }
        }
    }

    /// The rewritten segment was on the disk as a whole, and some of those that it replaces may be gone.
    @_optimize(none)
    private mutating func finishCompaction(of range: Range<Offset>, _ bases: inout [Offset]) throws(DiskError) {
        for base in bases where range.contains(base) {
            for suffix in [".log", ".index", ".timeindex", ".txnindex"] { try disk.remove(LogPaths.file(log.directory, base, suffix)) }
        }
        bases.removeAll(where: range.contains)
        try disk.rename(LogPaths.compacted(log.directory, range), to: LogPaths.file(log.directory, range.lowerBound, ".log"))
        bases.append(range.lowerBound)
        mustSync.append(.directory(log.directory))
    }

    /// Segments that lie wholly below the log's start were deleted, or about to be. A crash can bring them back, and not whole.
    private mutating func removeDeleted(_ bases: inout [Offset]) throws(DiskError) {
        guard !self.start.clean, let start = self.start.logStartOffset else { return }
        while bases.count > 1, bases[1] <= start {
            for suffix in [".log", ".index", ".timeindex", ".txnindex"] {
                try disk.remove(LogPaths.file(log.directory, bases[0], suffix))
            }
            report.removedFiles.append(String(LogPaths.file("", bases.removeFirst(), ".log").dropFirst()))
            mustSync.append(.directory(log.directory))
        }
    }

    private mutating func loadEpochs() throws {
        guard inventory.hasEpochs else { return }
        let path = log.directory + "/" + LogPaths.epochs
        guard let bytes = try disk.readWhole(path), let epochs = LeaderEpochs.decode(bytes) else {
            return report.warnings.append("\(path) is corrupt; rebuilding it from the batches")
        }
        log.sequencer.setEpochs(epochs)
        areEpochsKnown = true
    }

    /// The last epoch decides what a follower truncates, and neither the file nor the batches' field has a checksum.
    private func verifyLastEpoch() throws(LogError) {
        let entries = log.sequencer.epochs.entries.filter { $0.startOffset < log.endOffset }
        guard check != nil, !start.acceptsMissingSegments, !start.requiresExactRange, let last = entries.last else { return }
        for offset in [log.endOffset + -1] + (entries.count > 1 ? [last.startOffset + -1, last.startOffset] : []) {
            guard let header = try? log.segments.header(at: offset), header.partitionLeaderEpoch >= 0, header.lastOffset >= log.startOffset.value,
                (header.partitionLeaderEpoch == last.epoch.value) != (header.lastOffset >= last.startOffset.value)
            else { continue }
            throw .corrupted(
                path: log.directory + "/" + LogPaths.epochs, offset: offset, position: 0,
                detail: "epoch \(last.epoch) starts at offset \(last.startOffset), but the batch at \(header.baseOffset) has epoch \(header.partitionLeaderEpoch)")
        }
    }

    /// The log is as it was left: only its last few batches are looked at, to be sure of it.
    private mutating func openClean() throws -> Bool {
        guard start.clean, let end = start.recoveryPoint, end >= log.active.baseOffset else { return false }
        guard inventory.swapped.isEmpty, inventory.compacted.isEmpty else { return false }
        let active = log.active
        if active.size == 0 {
            guard end == active.baseOffset else { return false }
            active.areTimesKnown = true
            try log.indexes.clear(active)
        } else {
            guard hasIndexes(active) else { return false }
            guard case .sound(end) = try tail(of: active) else { return false }
        }
        for segment in segments.dropLast() where !hasIndexes(segment) { try rebuild(segment) }
        if !areEpochsKnown { try rebuildEpochs() }
        log.sequencer.setEnd(end)
        log.store.syncs.recovered(upTo: end, wasClean: true)
        let hasSnapshot = try log.snapshots.offsets.last == end && loadSnapshot(at: end)
        if !hasSnapshot { try rebuildProducers(abortedFrom: end) }
        report.wasClean = true
        return true
    }

    private func loadSnapshot(at offset: Offset) throws -> Bool {
        guard var states = try log.snapshots.read(at: offset, in: log.store, now: now) else { return false }
        try ProducerReplay(log, now: now).verifyOpenTransactions(of: &states, below: offset)
        log.sequencer.restore(states)
        return true
    }

    func rebuildEpochs() throws(DiskError) {
        log.sequencer.setEpochs(LeaderEpochs())
        for segment in segments where segment.size > 0 { try segment.forEachHeader(disk) { header, _ in log.sequencer.noteEpoch(of: header) } }
    }

    func hasIndexes(_ segment: Segment) -> Bool {
        segment.size == 0
            || inventory.indexes.contains(segment.baseOffset)
                && inventory.timeIndexes.contains(segment.baseOffset)
    }

    mutating func rebuild(_ segment: Segment) throws {
        try log.indexes.rebuild(segment)
        report.rebuiltIndexes += 1
    }

    /// - Parameter abortedFrom: what the indexes of aborted transactions say of markers from there on may not have reached the disk.
    mutating func rebuildProducers(abortedFrom: Offset) throws {
        let before = log.snapshots.offsets.count
        let rebuilt = try log.rebuildProducers(abortedFrom: abortedFrom, now: now)
        let (ignored, bytes) = (rebuilt.corruptSnapshots, rebuilt.scannedBytes)
        if log.snapshots.offsets.count < before { mustSync.append(.directory(log.directory)) }
        report.ignoredSnapshots += ignored
        report.bytesScanned += bytes
        if ignored > 0 { report.warnings.append("removed \(ignored) corrupt producer snapshot(s)") }
    }

    /// The log begins where the checkpoint says, or where the files begin.
    private mutating func settleStart() throws {
        let first = segments[0].baseOffset
        if log.startOffset < first { log.sequencer.setStart(first) }
        if log.startOffset > log.endOffset {
            report.warnings.append(
                "the log ends at offset \(log.endOffset), before its start offset \(log.startOffset); reset it to an empty log at the start offset")
            try log.truncateFully(startAt: log.startOffset, now: now)
        }
        log.sequencer.dropEpochsBeforeStart()
    }
}
