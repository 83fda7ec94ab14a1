package import CommitLog
import Metadata
import Ports
import Records
package import Vocabulary

/// Reads the records of one manifest that lie before `bound`.
package struct RemoteReader {
    package struct Batches {
        /// Parts of cached blocks, none of them empty.
        package var pieces: [ArraySlice<UInt8>] = []
        package var aborted: [AbortedTransaction] = []
        package var end: Offset

        package var byteCount: Int { pieces.reduce(0) { $0 + $1.count } }

        /// A copy.
        package var bytes: [UInt8] {
            var joined: [UInt8] = []
            joined.reserveCapacity(byteCount)
            for piece in pieces { joined += piece }
            return joined
        }
    }

    private static let readAheadSegmentsMax: Int = 32
    /// A store spends less on one large request than on several small ones, but limits the rate of each. So
    /// read-ahead merges blocks only as far as it keeps this many requests in flight.
    private static let readAheadRequestsMin: Int = 7

    private let index: RemoteIndex
    package let bound: Offset

    package init(_ index: RemoteIndex, bound: Offset) { (self.index, self.bound) = (index, bound) }

    package func limited(to end: Offset) -> RemoteReader { RemoteReader(index, bound: min(bound, end)) }

    private var objects: RemoteObjects { index.objects }

    // MARK: - By offset

    /// Whole batches from the one that holds `from`. Waits only for the first of them.
    /// - Parameter stepBytes: what the caller reads at a time, if `maxBytes` is less for once.
    package func batches(
        from: Offset, maxBytes: Int, stepBytes: Int = 0, minOneBatch: Bool = true, tellsAborted: Bool = false
    ) throws(RemoteError) -> Batches {
        var (result, passed) = (Batches(end: from), [RemoteItem]())
        let wantedBytes = max(maxBytes, stepBytes, allowance(at: from) / 4)
        func addNext() throws(RemoteError) -> Bool {
            guard let (item, segment) = try part(at: result.end, wantedBytes: wantedBytes) else {
                return false
            }
            if tellsAborted, segment.hasAborted {
                objects.readAhead.append(index.item(segment.name, .aborted, segment.index))
            }
            guard
                result.pieces.isEmpty
                    || result.byteCount + Int(item.range.byteCount) <= maxBytes && objects.has(item)
            else { return false }
            let bytes = try objects.get(item).bytes
            let (range, end) = select(
                in: bytes, from: result.end, maxBytes: maxBytes, minOneBatch: minOneBatch)
            if !range.isEmpty { result.pieces.append(bytes[range]) }
            result.end = end
            if range.upperBound == bytes.count { passed.append(item) }
            return range.upperBound == bytes.count && !range.isEmpty
        }
        if try addNext() { objects.optionally { () throws(RemoteError) in while try addNext() {} } }
        if result.pieces.isEmpty { return result }
        if tellsAborted { result.aborted = try index.aborted(in: from..<result.end) }
        // A reader of single batches jumps, and may come back.
        for item in passed where maxBytes > 1 { objects.cache.passed(item) }
        objects.cache.noteRead(of: index.partition, from: from, to: result.end, byteCount: result.byteCount)
        if !passed.isEmpty { readAhead(from: result.end, tellsAborted: tellsAborted) }
        return result
    }

    /// The bytes before the batch that holds `offset`, in its segment. Reads one block.
    package func position(of offset: Offset) throws(RemoteError) -> Int64 {
        var position: Int64 = 0
        try forEachBlock(from: offset) { item, block, _ throws(RemoteError) in
            let (range, _) = select(
                in: try objects.get(item).bytes, from: offset, maxBytes: 0, minOneBatch: false)
            position = Int64(block.range.position) + Int64(range.lowerBound)
            return false
        }
        return position
    }

    private func allowance(at offset: Offset) -> Int {
        objects.cache.allowance(of: index.partition, at: offset, now: objects.now)
    }

    /// The block that holds `offset`, or a part of it if the block is larger than wanted and not in memory.
    private func part(at offset: Offset, wantedBytes: Int) throws(RemoteError) -> (RemoteItem, Extent)? {
        var found: (item: RemoteItem, block: Extent.Block, segment: Extent)?
        try forEachBlock(from: offset) {
            found = ($0, $1, $2)
            return false
        }
        if Canary.downloadsForEachFetch.isChosen { found?.item.cacheScope = UInt64(offset.value) }
        guard let (whole, block, segment) = found else { return nil }
        let table = index.item(segment.name, .chunks, segment.chunks)
        guard segment.chunks.byteCount > 0, !objects.has(whole), !Canary.downloadsForEachFetch.isChosen,
            block.range.byteCount > wantedBytes || objects.has(table)
        else { return (whole, segment) }
        let chunks: ChunkTable
        do { chunks = try objects.get(table).chunks } catch {
            guard error.isDataLoss else { throw error }
            return (whole, segment)
        }
        let parts = chunks.parts(of: block, holding: offset).map { part in
            var item = index.item(segment.name, .batches, part.range)
            item.seed = part.seed
            return (item: item, fits: part.isEarly && part.range.byteCount <= wantedBytes)
        }
        return (
            (parts.first { objects.has($0.item) } ?? parts.first(where: \.fits) ?? parts.last)?.item ?? whole,
            segment
        )
    }

    private func select(in block: [UInt8], from: Offset, maxBytes: Int, minOneBatch: Bool) -> (
        Range<Int>, end: Offset
    ) {
        var (first, position, end) = (0, 0, from)
        while let header = try? BatchHeader(block.span.bytes, at: position), header.baseOffset < bound.value,
            header.sizeInBytes <= block.count - position
        {
            if header.lastOffset < from.value {
                first = position + header.sizeInBytes
            } else if position - first + header.sizeInBytes <= maxBytes || position == first && minOneBatch {
                end = Offset(header.nextOffset)
            } else {
                break
            }
            position += header.sizeInBytes
        }
        return (first..<position, end)
    }

    private func readAhead(from: Offset, tellsAborted: Bool) {
        var (segmentsLeft, bytesLeft) = (Self.readAheadSegmentsMax, allowance(at: from))
        var (window, next): ([RemoteItem], RemoteItem?) = ([], nil)
        objects.optionally { () throws(RemoteError) in
            try forEachBlock(from: from) { item, block, segment in
                bytesLeft -= Int(block.range.byteCount)
                if block.range.position == 0 { segmentsLeft -= 1 }
                guard bytesLeft >= 0, segmentsLeft >= 0 else {
                    next = item
                    return false
                }
                window.append(item)
                if tellsAborted, segment.hasAborted, block.range.position == 0 {
                    objects.readAhead.append(index.item(segment.name, .aborted, segment.index))
                }
                return true
            }
        }
        objects.blocksPerRequest = max(1, window.count / Self.readAheadRequestsMin)
        // The last blocks wait until the window has moved far enough to fill their request.
        let waiting = window.reversed().prefix { $0.name == next?.name && !objects.has($0) }
        objects.readAhead += window.dropLast(waiting.count % objects.blocksPerRequest)
    }

    /// - Parameter time: skips the blocks whose records are all older.
    private func forEachBlock(
        from: Offset, since time: Int64 = .min,
        _ body: (RemoteItem, Extent.Block, Extent) throws(RemoteError) -> Bool
    ) throws(RemoteError) {
        var reached = from
        func isWanted(_ maxTimestamp: Int64, end: Offset) -> Bool {
            if maxTimestamp < time { reached = end }
            return maxTimestamp >= time && reached < bound
        }
        guard from < bound else { return }
        try index.forEachSegment(after: from, where: { isWanted($0.maxTimestamp, end: $0.end) }) {
            segment throws(RemoteError) in
            if segment.blocks.isEmpty {
                throw .store(
                    ObjectError(
                        .notFound,
                        "the records from offset \(reached) to \(segment.end + -1) are not in the manifest"))
            }
            for block in segment.blocks where block.end > from && isWanted(block.maxTimestamp, end: block.end)
            {
                guard try body(index.item(segment.name, .batches, block.range), block, segment) else {
                    return false
                }
                reached = block.end
            }
            return reached < bound
        }
    }

    // MARK: - By time

    /// The first record from `from` on with at least that timestamp. Decompresses batches.
    package func record(atOrAfter time: Int64, from: Offset, skipsMarkers: Bool = false) throws(RemoteError)
        -> TimestampedOffset?
    {
        guard time <= index.pointer.newestTime else { return nil }
        var found: TimestampedOffset?
        try forEachBlock(from: from, since: time) { item, _, _ throws(RemoteError) in
            try forEachBatch(in: item, from: from) { batch, header throws(RecordError) in
                guard found == nil, header.maxTimestamp >= time, !(skipsMarkers && header.isControl) else {
                    return
                }
                found = try TimeLookUp.record(atOrAfter: time, in: batch, header, from: from, bound: bound)
            }
            return found == nil
        }
        return found
    }

    /// The largest timestamp from `from` on, or -1. Only the blocks at the two ends are read.
    /// - Parameter least: smaller timestamps may be ignored.
    package func maxTimestamp(from: Offset, atLeast least: Int64) throws(RemoteError) -> Int64 {
        guard least <= index.pointer.newestTime else { return -1 }
        var (largest, reached) = (Int64(-1), from)
        func needsDetail(_ maxTimestamp: Int64, end: Offset) -> Bool {
            guard reached < bound else { return false }
            if maxTimestamp > largest, reached == from || end > bound { return true }
            (largest, reached) = (max(largest, maxTimestamp), end)
            return false
        }
        try index.forEachSegment(after: from, where: { needsDetail($0.maxTimestamp, end: $0.end) }) {
            segment throws(RemoteError) in
            for block in segment.blocks
            where block.end > from && needsDetail(block.maxTimestamp, end: block.end) {
                try forEachBatch(in: index.item(segment.name, .batches, block.range), from: from) {
                    batch, header in
                    largest = max(
                        largest,
                        header.baseOffset < from.value
                            ? TimeLookUp.maxTimestamp(from: from, in: batch, header) : header.maxTimestamp)
                }
                reached = block.end
            }
            return reached < bound
        }
        return largest
    }

    private func forEachBatch(
        in item: RemoteItem, from: Offset,
        _ body: (UnsafeRawBufferPointer, BatchHeader) throws(RecordError) -> Void
    ) throws(RemoteError) {
        let block = try objects.get(item).bytes
        let (range, _) = select(in: block, from: from, maxBytes: .max, minOneBatch: true)
        do {
            try block.withUnsafeBytes { bytes in
                var position = range.lowerBound
                while position < range.upperBound {
                    let header = try BatchHeader(bytes.bytes, at: position)
                    if header.recordCount > 0 {
                        try body(
                            UnsafeRawBufferPointer(rebasing: bytes[position..<position + header.sizeInBytes]),
                            header)
                    }
                    position += header.sizeInBytes
                }
            }
        } catch {
            throw .store(ObjectError(.corrupt, "\(item.key): \(error)"))
        }
    }
}
