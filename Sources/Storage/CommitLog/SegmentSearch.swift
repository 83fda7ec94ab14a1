import Ports
import Records
import Vocabulary

/// A batch's place in a segment.
struct BatchPlace: Sendable {
    let position: Int64
    let baseOffset: Int64
    let size: Int
    /// All its records are before the reader's offset.
    var isPassed = false

    var isEmpty: Bool { isPassed || size == BatchHeader.byteCount }
}

/// Finds batches in one segment's file, by its index, and without it where it is damaged.
struct SegmentSearch: ~Copyable {
    enum Found {
        case batch(BatchPlace)
        /// All batches end before.
        case nothing
        /// What stands there is no batch, or not the one that belongs there.
        case damaged(position: Int64, detail: String)
    }

    let segment: SegmentView
    private let disk: any Disk
    private let mayWait: Bool
    private var scanner: BatchScanner

    /// - Parameter mayWait: false: where the page cache does not have what is needed, `.wouldWait` is thrown.
    init(_ segment: SegmentView, disk: any Disk, mayWait: Bool = true) {
        self.segment = segment
        self.disk = disk
        self.mayWait = mayWait
        // At once what lies between two entries of the index, as a rule, and a header more.
        scanner = BatchScanner(
            disk: disk, file: segment.file, end: segment.size, chunk: 4096 + 512, mayWait: mayWait)
    }

    /// The first batch that ends at or behind `offset`.
    /// - Parameter asBound: only where it begins is wanted, and not whether it is sound.
    mutating func batch(
        at offset: Offset, hints: Boundaries.Hints = .init(), asBound: Bool = false
    ) throws(DiskError) -> Found {
        if let place = try checked(hints.exact, offset) { return .batch(place) }
        if let place = try checked(hints.cut, offset) { return .batch(place) }
        let start = try start(of: offset)
        let found = try walk(from: start.position, to: offset, asBound)
        // Where the batches are damaged it may be the index that is right.
        if case .damaged = found { return found }
        if !start.isTrue { segment.index.reportDamage() }
        return found
    }

    /// Whether compaction has removed all of the batch's records from `offset` on. Decodes it only off the event loops.
    mutating func lacksRecords(_ place: BatchPlace, from offset: Offset) throws(DiskError) -> Bool {
        guard place.baseOffset < offset.value, !place.isEmpty, case .batch(let header) = try scanner.header(at: place.position),
            header.mayLackRecords(from: offset.value)
        else { return false }
        guard mayWait else { throw DiskError(.wouldWait, "read", segment.path) }
        let batch = try segment.file.readBytes(at: place.position, count: place.size, disk)
        return header.lacksRecords(from: offset.value, in: batch.span.bytes)
    }

    /// The first batch with records from `start` on, or else the last empty one before `limit` or before corruption.
    mutating func skipEmptyBatches(from start: BatchPlace, limit: Int64) throws(DiskError) -> BatchPlace {
        var place = start
        while place.isEmpty, case .batch(let empty) = try scanner.header(at: place.position) {
            let position = place.position + Int64(place.size)
            guard mayWait || position - start.position <= Self.inlineSkipBytesMax else { throw DiskError(.wouldWait, "read", segment.path) }
            guard position < limit, case .batch(let next) = try scanner.header(at: position), try follows(next, at: position, empty.nextOffset)
            else { break }
            place = BatchPlace(position: position, baseOffset: next.baseOffset, size: next.sizeInBytes)
        }
        return place
    }

    mutating func baseOffset(at position: Int64) throws(DiskError) -> Offset? {
        if case .batch(let header) = try scanner.header(at: position) { Offset(header.baseOffset) } else { nil }
    }

    /// Leaves out a last batch whose offsets overlap what follows, since a reader would continue after them.
    /// The next read begins at that batch, and reports it.
    mutating func withoutDoubtfulEnd(from place: BatchPlace, count: Int) throws(DiskError) -> Int {
        let end = place.position + Int64(count)
        var position = place.position + Int64(place.size)
        do throws(DiskError) {
            let found = try segment.index.last(disk, mayWait: mayWait) { Int64($0.position) < end }
            position = max(position, Int64(found?.1.position ?? 0))
        } catch {
            guard error.reason == .corrupt else { throw error }
        }
        while case .batch(let header) = try scanner.header(at: position) {
            if position + Int64(header.sizeInBytes) >= end {
                return try follows(header, at: position, place.baseOffset) ? count : Int(position - place.position)
            }
            position += Int64(header.sizeInBytes)
        }
        return count
    }

    /// A longer scan must not run on an event loop.
    private static let inlineSkipBytesMax: Int64 = 64 << 10

    private mutating func checked(_ position: Int64?, _ offset: Offset) throws(DiskError) -> BatchPlace? {
        guard let position, case .batch(let header) = try scanner.header(at: position),
            header.baseOffset <= offset.value, header.lastOffset >= offset.value
        else { return nil }
        return BatchPlace(position: position, baseOffset: header.baseOffset, size: header.sizeInBytes)
    }

    private mutating func walk(
        from start: Int64, to offset: Offset, _ asBound: Bool
    ) throws(DiskError) -> Found {
        var position = start
        var expected = segment.baseOffset.value
        while true {
            if asBound, expected >= offset.value {
                return .batch(BatchPlace(position: position, baseOffset: expected, size: 0))
            }
            switch try scanner.header(at: position) {
            case .end: return .nothing
            case .damaged(let detail): return .damaged(position: position, detail: detail)
            case .batch(let header):
                // What the index leads to has the offsets that it says.
                let isIndexed = position == start && start > 0
                guard try isIndexed ? true : follows(header, at: position, expected) else {
                    return .damaged(
                        position: position,
                        detail: "the batch has the unexpected offsets \(header.baseOffset) to \(header.lastOffset)"
                    )
                }
                if header.lastOffset >= offset.value {
                    return .batch(
                        BatchPlace(
                            position: position, baseOffset: header.baseOffset, size: header.sizeInBytes))
                }
                expected = header.nextOffset
                position += Int64(header.sizeInBytes)
            }
        }
    }

    /// Whether a batch's offsets, which no checksum covers, may stand where the one before ends at `expected`.
    private mutating func follows(
        _ header: BatchHeader, at position: Int64, _ expected: Int64
    ) throws(DiskError) -> Bool {
        guard header.baseOffset >= expected, header.nextOffset > header.baseOffset,
            header.nextOffset <= segment.endOffset.value
        else { return false }
        if header.baseOffset == expected { return true }
        // A gap, unless the next batch says otherwise.
        guard case .batch(let next) = try scanner.header(at: position + Int64(header.sizeInBytes)) else {
            return true
        }
        return next.baseOffset >= header.nextOffset
    }

    /// Where the walk to `offset` begins: at the last entry of the index before it that is true of its batch.
    /// - Returns: also whether all entries looked at were.
    private mutating func start(of offset: Offset) throws(DiskError) -> (position: Int64, isTrue: Bool) {
        let relative = offset - segment.baseOffset
        do throws(DiskError) {
            guard
                let (last, entry) = try segment.index.last(
                    disk, mayWait: mayWait, where: { Int64($0.relativeOffset) <= relative })
            else { return (0, true) }
            if try isTrue(entry) { return (Int64(entry.position), true) }
            var number = last
            var step = 1
            while number >= step {
                number -= step
                step *= 2
                let entry = try segment.index.entry(number, disk, mayWait: mayWait)
                guard Int64(entry.relativeOffset) <= relative, try isTrue(entry) else { continue }
                return (Int64(entry.position), false)
            }
        } catch {
            guard error.reason == .corrupt else { throw error }
        }
        return (0, false)
    }

    private mutating func isTrue(_ entry: OffsetEntry) throws(DiskError) -> Bool {
        guard case .batch(let header) = try scanner.header(at: Int64(entry.position)) else { return false }
        return header.lastOffset == segment.baseOffset.value + Int64(entry.relativeOffset)
    }

    /// How many bytes of whole batches to give from `place` on, whose batch is smaller than `maxBytes`, when more than that follow.
    /// - Returns: also the entry of the index at which the rest begins, if it is one.
    mutating func cut(behind place: BatchPlace, maxBytes: Int) throws(DiskError) -> (Int, OffsetEntry?) {
        let border = place.position + Int64(maxBytes)
        do throws(DiskError) {
            let found = try segment.index.last(disk, mayWait: mayWait) { Int64($0.position) <= border }
            if let (_, entry) = found, Int64(entry.position) >= place.position + Int64(place.size) {
                return (Int(Int64(entry.position) - place.position), entry)
            }
        } catch {
            guard error.reason == .corrupt else { throw error }
            segment.index.reportDamage()
        }
        var position = place.position
        while case .batch(let header) = try scanner.header(at: position),
            position + Int64(header.sizeInBytes) <= border
        { position += Int64(header.sizeInBytes) }
        return (Int(position - place.position), nil)
    }
}
