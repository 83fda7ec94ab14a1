package import Vocabulary

/// What the metadata log holds of a partition's remote data. Its size does not depend on the number of segments.
///
/// Its offsets are ordered: `start <= evictableEnd <= end`. `PartitionTier` asserts the rest: the start never moves
/// back, a leader uploads only below its high watermark, and a replica evicts only below `evictableEnd`.
package struct RemoteLogState: Hashable, Sendable {
    /// Points to the current manifest, and has what an idle partition needs to know without reading it.
    package struct Manifest: Hashable, Sendable {
        package let name: ObjectName
        /// A copy of a compacted log, which stays complete on local disks.
        package let isBackup: Bool
        package var segments: ObjectRange = ObjectRange()
        package var producers: ObjectRange = ObjectRange()
        package var end: Offset = 0
        /// Every transaction that began before this offset has its marker before `end`.
        package var stableEnd: Offset = 0
        package var openTransactions: Int64 = 0
        package var lastEpoch: LeaderEpoch = .unknown
        package var byteCount: Int64 = 0
        package var segmentCount: Int64 = 0
        /// Of the first segment.
        package var firstEnd: Offset = 0
        package var firstBytes: Int64 = 0
        package var firstTime: Int64 = 0
        package var newestTime: Int64 = 0
        /// The most by which a batch's timestamp is below that of an earlier batch.
        package var disorderMs: Int64 = 0
        /// Nil if no pack has had records of it.
        package var packing: Packing?

        package var tail: Packing.Tail? { packing?.tail }

        package init(name: ObjectName, isBackup: Bool) { (self.name, self.isBackup) = (name, isBackup) }

        /// Orders the manifests of one partition. Those of the sources come before all of `history`.
        package func metadataOffset(in history: UUID128) -> Int64 {
            name.history == history ? name.metadataOffset : -1
        }

        /// Whether one upload of one segment led from `old` to this, and no other was tried in between. A leader
        /// continues the nonces of its last manifest only then.
        package func directlyFollows(_ old: Manifest) -> Bool {
            tail == nil && old.tail == nil && name.nonce == old.name.nonce &+ 2
                && name.history == old.name.history
                && name.leaderEpoch == old.name.leaderEpoch
                && segmentCount == old.segmentCount + 1 && firstEnd == old.firstEnd
        }

        /// Whether only packs were written since `old`, and this still has all of its objects outside packs.
        package func extendsTail(of old: Manifest) -> Bool {
            guard let tail, name.history == old.name.history, tail.baseOffset == old.baseOffset else {
                return false
            }
            return firstEnd == old.firstEnd || old.tail != nil && old.firstEnd > tail.start
        }

        /// Whether that manifest's object is one of this one's pages.
        package func isBased(on name: ObjectName) -> Bool {
            name.pack == nil && name.nonce == tail?.baseNonce
        }

        /// Whether a deletion has ended inside a merged segment, which holds hours of records and must be rewritten.
        package func hasDeletedRecords(before start: Offset) -> Bool {
            guard let packing else { return false }
            return packing.firstStart < start && start < min(firstEnd, packing.mergedEnd)
        }

        /// Its objects outside packs are no younger than this metadata offset.
        package var baseOffset: Int64 { tail?.baseOffset ?? name.metadataOffset }
    }

    private enum ManifestKind: UInt64 { case plain = 0, backup, withPacking }

    /// Records before this offset are deleted, wherever copies remain.
    package private(set) var start: Offset
    package var startEpoch: LeaderEpoch = .unknown
    /// Where a restored log ends, after the abort markers of its open transactions. 0 if it was not restored.
    package var restoredEnd: Offset = 0
    package private(set) var manifest: Manifest?

    package init(start: Offset = 0, manifest: Manifest? = nil) {
        (self.start, self.manifest) = (start, manifest.flatMap { $0.end > start ? $0 : nil })
        checkInvariants()
    }

    package func checkInvariants() {
        invariant(
            start <= evictableEnd && evictableEnd <= end,
            "remote offsets are out of order: start \(start), evictable end \(evictableEnd), uploaded end \(end)"
        )
    }

    /// The first offset that is neither uploaded nor deleted.
    package var end: Offset { manifest?.end ?? start }

    /// A replica with a shorter log must be restored from the bucket before it leads.
    package var requiredEnd: Offset { max(end, restoredEnd) }

    /// In a restore point: how many offsets the log had beyond what was uploaded.
    package var skippedOffsets: Int64 { manifest.map { restoredEnd - $0.end - $0.openTransactions } ?? 0 }

    /// Replicas need not keep the records before this offset.
    package var evictableEnd: Offset {
        manifest.map { $0.isBackup ? start : max(start, $0.stableEnd) } ?? start
    }

    package func trimmed(to offset: Offset) -> RemoteLogState {
        guard offset > start else { return self }
        var next = RemoteLogState(start: offset, manifest: manifest)
        next.restoredEnd = restoredEnd
        if startEpoch == next.manifest?.lastEpoch { next.startEpoch = startEpoch }
        return next
    }

    package var withoutManifest: RemoteLogState {
        var next = RemoteLogState(start: start)
        next.restoredEnd = restoredEnd
        return next
    }

    /// The state of the log in a cluster that is restored to the given high watermark.
    package func restored(at cut: Offset) -> RemoteLogState {
        guard let manifest else { return RemoteLogState(start: max(start, cut)) }
        var next = self
        next.restoredEnd = max(cut, manifest.end) + manifest.openTransactions
        return next
    }

    /// For the entry of an earlier restore point: the same records, in a restored log that reaches at least `end`.
    package func extended(to end: Offset) -> RemoteLogState {
        guard let manifest else { return RemoteLogState(start: max(start, end)) }
        var next = self
        next.restoredEnd = max(restoredEnd, end + manifest.openTransactions)
        return next
    }

    package func encode(to out: inout FieldWriter) {
        for value in [start.value, Int64(startEpoch.value), restoredEnd.value] { out.put(zigzag: value) }
        out.put(manifest) { out, manifest in
            manifest.name.encode(to: &out)
            out.put(
                type: manifest.isBackup
                    ? ManifestKind.backup : manifest.packing == nil ? .plain : .withPacking)
            manifest.packing?.encode(to: &out)
            manifest.segments.encode(to: &out)
            manifest.producers.encode(to: &out)
            for value in [
                manifest.end.value, manifest.stableEnd.value, manifest.openTransactions,
                Int64(manifest.lastEpoch.value), manifest.byteCount,
                manifest.segmentCount, manifest.firstEnd.value, manifest.firstBytes, manifest.firstTime,
                manifest.newestTime, manifest.disorderMs,
            ] { out.put(zigzag: value) }
        }
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        (start, startEpoch, restoredEnd) = try (
            Offset(input.zigzag64()), LeaderEpoch(input.zigzag32()), Offset(input.zigzag64())
        )
        guard try input.boolean() else { return }
        let (name, kind) = try (ObjectName(from: &input), input.type(ManifestKind.self))
        var found = Manifest(name: name, isBackup: kind == .backup)
        if kind == .withPacking { found.packing = try Packing(from: &input) }
        (found.segments, found.producers) = try (ObjectRange(from: &input), ObjectRange(from: &input))
        (found.end, found.stableEnd) = try (Offset(input.zigzag64()), Offset(input.zigzag64()))
        (found.openTransactions, found.lastEpoch) = try (input.zigzag64(), LeaderEpoch(input.zigzag32()))
        (found.byteCount, found.segmentCount) = try (input.zigzag64(), input.zigzag64())
        (found.firstEnd, found.firstBytes) = try (Offset(input.zigzag64()), input.zigzag64())
        (found.firstTime, found.newestTime) = try (input.zigzag64(), input.zigzag64())
        found.disorderMs = try input.zigzag64()
        manifest = found
    }
}
