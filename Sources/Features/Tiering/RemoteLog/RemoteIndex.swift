package import CommitLog
package import Metadata
import Ports
package import Vocabulary

/// Answers questions from one manifest, and loads only the pages that they need.
package struct RemoteIndex {
    let partition: TopicIDPartition
    let pointer: RemoteLogState.Manifest
    let objects: RemoteObjects

    package init(_ partition: TopicIDPartition, _ pointer: RemoteLogState.Manifest, _ objects: RemoteObjects)
    {
        (self.partition, self.pointer, self.objects) = (partition, pointer, objects)
    }

    func item(_ name: ObjectName, _ content: RemoteItem.Content, _ range: ObjectRange) -> RemoteItem {
        RemoteItem(
            partition: partition, name: name, content: content, range: range, cacheScope: objects.cacheScope)
    }

    func root() throws(RemoteError) -> RemoteManifest {
        try objects.get(item(pointer.name, .manifest, pointer.segments)).manifest
    }

    func item(of page: Extent) -> RemoteItem {
        item(page.name, pointer.isBased(on: page.name) ? .manifest : .page, page.index)
    }

    /// A packed upload deletes a page's first segments by lowering its count.
    func segments(of page: Extent) throws(RemoteError) -> [Extent] {
        let all: [Extent] = try objects.get(item(of: page)).manifest.segments
        return all.count > page.segmentCount ? Array(all.suffix(Int(page.segmentCount))) : all
    }

    private var rootItems: [RemoteItem] {
        [item(pointer.name, .manifest, pointer.segments), item(pointer.name, .producers, pointer.producers)]
    }

    /// Spares the writer of the manifest the requests to read it back for its next upload.
    package func remember(object bytes: [UInt8]) {
        for item in rootItems { objects.add(item, item.decode(Array(bytes[item.range.bytes]))) }
    }

    /// It has a successor, so it may leave the cache first.
    package func markReplaced() { if pointer.tail != nil { rootItems.forEach(objects.cache.passed) } }

    package func readRootAhead() { objects.readAhead += rootItems.filter { !objects.has($0) } }

    /// The blocks of the segments that end after `offset`, up to either limit. Their pages load together.
    func blocks(after offset: Offset, countMax: Int, bytesMax: Int) throws(RemoteError) -> [RemoteItem] {
        var (items, bytes, count): ([RemoteItem], Int64, Int64) = ([], 0, 0)
        for page in try root().pages where page.end > offset && bytes < bytesMax && count < countMax {
            objects.readAhead.append(item(of: page))
            (bytes, count) = (bytes + page.byteCount, count + page.segmentCount)
        }
        bytes = 0
        try forEachSegment(after: offset) { segment in
            for block in segment.blocks where block.end > offset && bytes < bytesMax && items.count < countMax
            {
                items.append(item(segment.name, .batches, block.range))
                bytes += Int64(block.range.byteCount)
            }
            return bytes < bytesMax && items.count < countMax
        }
        return items
    }

    /// About `maxBytes` of batches, whose small segments are downloaded side by side.
    package func gatherBatches(from offset: Offset, maxBytes: Int) throws(RemoteError) -> [UInt8] {
        let items: [RemoteItem] = try blocks(after: offset, countMax: 128, bytesMax: maxBytes)
        objects.readAhead += items.filter { !objects.has($0) }
        for item in items { _ = try objects.get(item) }
        return try RemoteReader(self, bound: pointer.end).batches(from: offset, maxBytes: maxBytes).bytes
    }

    /// Visits the segments that end after `offset`, while `body` returns true.
    /// - Parameter isWanted: sees each page before its segments, and can skip it.
    func forEachSegment(
        after offset: Offset, where isWanted: (Extent) -> Bool = { _ in true },
        _ body: (Extent) throws(RemoteError) -> Bool
    ) throws(RemoteError) {
        func rest(_ extents: [Extent]) -> ArraySlice<Extent> {
            extents[extents.partitionPoint { $0.end > offset }...]
        }
        let root = try root()
        for page in rest(root.pages) where isWanted(page) {
            for segment in rest(try segments(of: page)) where isWanted(segment) {
                guard try body(segment) else { return }
            }
        }
        for segment in rest(root.segments) where isWanted(segment) { guard try body(segment) else { return } }
    }

    /// The aborted transactions that overlap the range, by their first offset.
    package func aborted(in range: Range<Offset>) throws(RemoteError) -> [AbortedTransaction] {
        if Canary.forgetsRemoteAborts.isChosen { return [] }
        var found: [AbortedTransaction] = []
        try forEachSegment(
            after: range.lowerBound,
            where: { $0.firstAborted < range.upperBound || $0.lastStable >= range.upperBound }
        ) { segment throws(RemoteError) in
            if segment.firstAborted < range.upperBound {
                let entries = try objects.get(item(segment.name, .aborted, segment.index)).aborted
                let later = entries[entries.partitionPoint { $0.marker >= range.lowerBound }...]
                found += later.lazy.map(\.transaction).filter { $0.firstOffset < range.upperBound }
            }
            return segment.lastStable < range.upperBound
        }
        return found.sorted { $0.firstOffset < $1.firstOffset }
    }

    /// The first is the state at `stableEnd`, and the last the state at `end`.
    package func producers() throws(RemoteError) -> [ProducerTracker] {
        let item = item(pointer.name, .producers, pointer.producers)
        var input = FieldReader(slice: try objects.get(item).bytes[...])
        guard let states = try? input.array(ProducerTracker.init(from:)), !states.isEmpty else {
            throw .store(ObjectError(.corrupt, "the producer state in \(item.key) cannot be decoded"))
        }
        return states
    }

    /// Where each leader epoch begins.
    package func epochs() throws(RemoteError) -> [(epoch: LeaderEpoch, start: Offset)] { try root().epochs }

    /// The end of the last record that has the same leader epoch in a local log. Nil if none from `start` on has.
    package func commonEnd(with local: LogHistory, from start: Offset) throws(RemoteError) -> Offset? {
        var next = pointer.end
        for entry in try root().epochs.reversed() {
            let end = min(next, local.endOffset(of: entry.epoch)?.offset ?? 0)
            if end > max(start, entry.start), local.epoch(at: end + -1) == entry.epoch { return end }
            next = entry.start
        }
        return nil
    }

    /// Where a leader epoch ended (KIP-279). Nil if no later one is uploaded.
    package func endOffset(of epoch: LeaderEpoch) throws(RemoteError) -> (epoch: LeaderEpoch, offset: Offset)?
    {
        let epochs = try root().epochs
        guard let next = epochs.firstIndex(where: { $0.epoch > epoch }) else { return nil }
        return (next == 0 ? epoch : epochs[next - 1].epoch, epochs[next].start)
    }

    /// The end of the leading segments that are older than `time`, or 0.
    package func end(olderThan time: Int64) throws(RemoteError) -> Offset {
        if pointer.newestTime < time { return pointer.end }
        return pointer.firstTime < time ? try end { $0.time < time } : 0
    }

    /// The end of the leading segments that have at most `bytes` together, or 0.
    package func end(within bytes: Int64) throws(RemoteError) -> Offset {
        if bytes >= pointer.byteCount { return pointer.end }
        guard bytes >= pointer.firstBytes else { return 0 }
        var left = bytes
        return try end { extent in
            guard extent.byteCount <= left else { return false }
            left -= extent.byteCount
            return true
        }
    }

    /// The first segment that a retention by time and size keeps, and the bytes of the segments before it.
    package func firstRetained(times: ClosedRange<Int64>, excess: Int64) throws(RemoteError)
        -> (start: Offset, end: Offset, bytesBefore: Int64)
    {
        var (firstEnd, bytes): (Offset, Int64) = (pointer.end, 0)
        let start = try end { extent in
            firstEnd = extent.end
            guard !times.contains(extent.time) || bytes + extent.byteCount <= excess else { return false }
            bytes += extent.byteCount
            return true
        }
        return (start, firstEnd, bytes)
    }

    private func end(while takes: (Extent) -> Bool) throws(RemoteError) -> Offset {
        var end: Offset = 0
        func isKept(_ extent: Extent) -> Bool {
            guard takes(extent) else { return true }
            end = extent.end
            return false
        }
        try forEachSegment(after: 0, where: isKept) { _ in false }
        return end
    }
}
