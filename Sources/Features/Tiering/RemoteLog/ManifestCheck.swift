import Metadata
package import Vocabulary

/// Reads a manifest's objects in offset order, which verifies their checksums, and continues after those that fail.
package struct ManifestCheck {
    private static let readAheadMax: Int = 64
    private static let readAheadBytesMax: Int = 16 << 20
    private static let bytesMax: Int64 = 64 << 20

    /// Nil once everything was read.
    package private(set) var next: Offset?
    /// Of the batches that are intact.
    package private(set) var byteCount: Int64 = 0
    package private(set) var damage: [String] = []
    private var hasReadProducers: Bool = false
    /// Of the segment that holds `next`.
    private var items: ArraySlice<RemoteItem> = []
    private var segmentEnd: Offset = 0
    private var segmentCount: Int = 0

    package init(from offset: Offset) { next = offset }

    /// Stops after so many segments, or earlier if they are large. After `pending`, the next call continues where this
    /// one stopped.
    package mutating func run(_ index: RemoteIndex, segmentsMax: Int) throws(RemoteError) {
        do { try check(index, segmentsMax: segmentsMax) } catch {
            if case .pending = error { readAhead(index, segmentsLeft: segmentsMax - segmentCount) }
            throw error
        }
    }

    private func readAhead(_ index: RemoteIndex, segmentsLeft: Int) {
        guard hasReadProducers, let next else { return index.readRootAhead() }
        let current: [RemoteItem] = Array(items.prefix(Self.readAheadMax))
        let bytes: Int = current.reduce(0) { $0 + Int($1.range.byteCount) }
        index.objects.readAhead += current
        index.objects.optionally { () throws(RemoteError) in
            let later: [RemoteItem] = try index.blocks(
                after: items.isEmpty ? next : segmentEnd,
                countMax: min(Self.readAheadMax - current.count, segmentsLeft - 1),
                bytesMax: min(Self.readAheadBytesMax, Int(Self.bytesMax - byteCount)) - bytes)
            index.objects.readAhead += later
        }
    }

    private mutating func check(_ index: RemoteIndex, segmentsMax: Int) throws(RemoteError) {
        if !hasReadProducers {
            guard try read({ () throws(RemoteError) in try index.root() }) != nil else { return next = nil }
            _ = try read { () throws(RemoteError) in try index.producers() }
            hasReadProducers = true
        }
        while let offset = next, segmentCount < segmentsMax, byteCount < Self.bytesMax || !items.isEmpty {
            if items.isEmpty {
                try beginSegment(after: offset, in: index)
                if items.isEmpty { continue }
            }
            while let item = items.first {
                let isIntact = try read { () throws(RemoteError) in try index.objects.get(item) } != nil
                if isIntact, item.hasRecords { byteCount += Int64(item.range.byteCount) }
                // One line for each object.
                items = items.dropFirst().drop { !isIntact && $0.key == item.key }
                index.objects.cache.passed(item)
                index.objects.unpinAll()
            }
            (next, segmentCount) = (segmentEnd, segmentCount + 1)
        }
    }

    private mutating func beginSegment(after offset: Offset, in index: RemoteIndex) throws(RemoteError) {
        let root = try index.root()
        var segments = root.segments
        if let page = root.pages.first(where: { $0.end > offset }) {
            guard let found = try read({ () throws(RemoteError) in try index.segments(of: page) }) else {
                return next = page.end
            }
            segments = found
        }
        guard let segment = segments.first(where: { $0.end > offset }) else { return next = nil }
        guard !segment.blocks.isEmpty else {
            damage.append(
                "the records from offset \(offset) to \(segment.end + -1) were lost before their upload")
            return next = segment.end
        }
        segmentEnd = segment.end
        items = segment.blocks.map { index.item(segment.name, .batches, $0.range) }[...]
        if segment.chunks.byteCount > 0 { items.append(index.item(segment.name, .chunks, segment.chunks)) }
        if segment.hasAborted { items.append(index.item(segment.name, .aborted, segment.index)) }
    }

    private mutating func read<Value>(_ body: () throws(RemoteError) -> Value) throws(RemoteError) -> Value? {
        do { return try body() } catch {
            guard error.isDataLoss else { throw error }
            damage.append("\(error)")
            return nil
        }
    }
}
