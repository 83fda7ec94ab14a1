import Ports
package import Records
package import Vocabulary

/// Looks for a record by its time, in steps: reads and unpacks batches, so that it has no place on a loop.
package struct TimeLookUp: Sendable {
    package enum Step: Equatable, Sendable {
        case more
        /// Nil: there is no such record.
        case found(TimestampedOffset?)
    }

    private enum Stage {
        /// The next segment to be looked at is the first that ends behind this offset.
        case segment(behind: Offset)
        /// The segment's largest timestamp is not known, and is made out from the headers from `position` on.
        case measuring(Measurement)
        /// The segment extends past `logEnd`, so its largest timestamp below that is read from the headers.
        case measuringPrefix(SegmentView, position: Int64)
        /// The segment's largest timestamp belongs to a removed record, so that of the remaining ones is read from the batches.
        case measuringRemaining(SegmentView, position: Int64)
        /// The first batch that may have it begins at `position` or behind.
        case searching(SegmentView, position: Int64)
    }

    private struct Measurement {
        let segment: SegmentView
        var position: Int64
        var max: Int64
        /// What the time index says; nil when all of the segment is read.
        let indexed: Int64?
    }

    /// A step reads about so much, and then the batch that it has come upon.
    private static let stepBytes = 1 << 20
    /// A batch that unpacks to more is not looked into.
    private static let unpackedBytesMax = 32 << 20

    private let reader: LogReader
    private let disk: any Disk
    private let bound: Offset
    /// Batches from here on do not count for the largest timestamp.
    private let logEnd: Offset
    /// If set, only data records from this offset on count, and not those of aborted transactions.
    private let first: Offset?
    /// Nil: the largest timestamp of all, which is made out first.
    private var target: Int64?
    private var newest: (timestamp: Int64, segment: Offset) = (-1, 0)
    /// The results of `measuringRemaining`, by base offset.
    private var remainingMax: [Offset: Int64] = [:]
    private var stage: Stage
    /// How often the log had been cut when the look-up began.
    private let cuts: Int

    init(reader: LogReader, disk: any Disk, target: Int64?, bound: Offset, logEnd: Offset? = nil, first: Offset? = nil) {
        self.first = first
        self.reader = reader
        self.disk = disk
        self.target = target
        self.bound = bound
        self.logEnd = logEnd ?? Offset(Int64.max)
        let start: Offset
        (start, cuts) = reader.beginning
        stage = .segment(behind: max(start, first ?? start))
    }

    private var startOffset: Offset { max(reader.startOffset, first ?? 0) }

    /// Goes on; a step reads about a MiB, or one batch.
    /// - Throws: `stale` when the log was cut or the segment deleted meanwhile: a new look-up is to be made.
    package mutating func step() throws(LogError) -> Step {
        switch stage {
        case .segment(let offset): try choose(behind: offset)
        case .measuring(let measurement): try measure(measurement)
        case .measuringPrefix(let segment, let position): try measurePrefix(segment, from: position)
        case .measuringRemaining(let segment, let position): try measureRemaining(segment, from: position)
        case .searching(let segment, let position): try search(segment, from: position)
        }
    }

    /// All steps at once.
    package mutating func finish() throws(LogError) -> TimestampedOffset? {
        while true {
            if case .found(let found) = try step() { return found }
        }
    }

    /// Runs `body`, which reads the segment's files.
    private func reading<R>(
        _ segment: SegmentView, _ body: () throws(DiskError) -> R
    ) throws(LogError) -> R {
        let result: Result<R, DiskError>
        do throws(DiskError) { result = .success(try body()) } catch { result = .failure(error) }
        guard reader.holds(segment, cuts: cuts) else { throw .stale }
        switch result {
        case .success(let value): return value
        case .failure(let error): throw .disk(error)
        }
    }

    // MARK: - Which segment

    private mutating func choose(behind offset: Offset) throws(LogError) -> Step {
        var offset = offset
        while let segment = try reader.segment(endingBehind: offset, cuts: cuts) {
            offset = segment.endOffset
            if segment.size == 0 { continue }
            if target == nil, let max = remainingMax[segment.baseOffset] {
                if max > newest.timestamp { newest = (max, segment.baseOffset) }
                continue
            }
            if target == nil, segment.endOffset > logEnd {
                if segment.baseOffset >= logEnd { break }
                return try beginMeasuringPrefix(segment)
            }
            guard let max = segment.maxTimestamp else { return try beginMeasuring(segment) }
            if let target {
                guard segment.baseOffset < bound else { return .found(nil) }
                if max >= target { return try beginSearching(segment, target) }
            } else if max > newest.timestamp {
                newest = (max, segment.baseOffset)
            }
        }
        return target == nil ? searchForNewest() : .found(nil)
    }

    private mutating func searchForNewest() -> Step {
        if newest.timestamp < 0 { return .found(nil) }
        target = newest.timestamp
        stage = .segment(behind: newest.segment)
        return .more
    }

    /// The last entry of the time index has a segment's largest timestamp, unless entries are missing: then a later batch has a larger
    /// one.
    private mutating func beginMeasuring(_ segment: SegmentView) throws(LogError) -> Step {
        let (time, place) = try reading(segment) { () throws(DiskError) in
            (try segment.times.last(disk), try segment.index.last(disk))
        }
        stage = .measuring(
            Measurement(
                segment: segment, position: Int64(place?.position ?? 0), max: -1,
                indexed: time?.timestamp ?? -1))
        return .more
    }

    private mutating func measure(_ measurement: Measurement) throws(LogError) -> Step {
        var measurement = measurement
        let segment = measurement.segment
        let isDone = try reading(segment) { () throws(DiskError) in
            var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
            while case .batch(let header) = try scanner.header(at: measurement.position) {
                measurement.max = max(measurement.max, header.maxTimestamp)
                measurement.position += Int64(header.sizeInBytes)
                if scanner.bytesRead >= Self.stepBytes { return false }
            }
            return true
        }
        if !isDone {
            stage = .measuring(measurement)
        } else if let indexed = measurement.indexed, measurement.max > indexed {
            segment.times.reportDamage()
            stage = .measuring(Measurement(segment: segment, position: 0, max: -1, indexed: nil))
        } else {
            reader.learn(maxTimestamp: measurement.indexed ?? measurement.max, of: segment)
            stage = .segment(behind: segment.baseOffset)
        }
        return .more
    }

    /// Starts at the last time index entry below `logEnd`: no earlier batch has a larger timestamp.
    private mutating func beginMeasuringPrefix(_ segment: SegmentView) throws(LogError) -> Step {
        let found = try reading(segment) { () throws(DiskError) in
            let floor = try segment.times.last(disk) { segment.baseOffset + Int64($0.relativeOffset) < logEnd }
            var search = SegmentSearch(segment, disk: disk)
            return try search.batch(at: segment.baseOffset + Int64(floor?.1.relativeOffset ?? 0))
        }
        var position: Int64 = 0
        if case .batch(let place) = found { position = place.position }
        stage = .measuringPrefix(segment, position: position)
        return .more
    }

    private mutating func measurePrefix(_ segment: SegmentView, from start: Int64) throws(LogError) -> Step {
        var (position, largest) = (start, newest.timestamp)
        let isDone = try reading(segment) { () throws(DiskError) in
            var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
            while case .batch(let header) = try scanner.header(at: position), header.baseOffset < logEnd.value {
                largest = max(largest, header.maxTimestamp)
                position += Int64(header.sizeInBytes)
                if scanner.bytesRead >= Self.stepBytes { return false }
            }
            return true
        }
        if largest > newest.timestamp { newest = (largest, segment.baseOffset) }
        if isDone { return searchForNewest() }
        stage = .measuringPrefix(segment, position: position)
        return .more
    }

    /// The stage after a search has found nothing in the segment.
    private func stage(afterSearching segment: SegmentView) -> Stage {
        newest.timestamp >= 0 && remainingMax[segment.baseOffset] == nil
            ? .measuringRemaining(segment, position: 0) : .segment(behind: segment.endOffset)
    }

    /// Leaves out emptied batches and records before the log start. Then the look-up starts again.
    private mutating func measureRemaining(_ segment: SegmentView, from first: Int64) throws(LogError) -> Step {
        let start = reader.startOffset
        var (position, largest) = (first, remainingMax[segment.baseOffset] ?? -1)
        let isDone = try reading(segment) { () throws(DiskError) in
            var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
            while case .batch(let header) = try scanner.header(at: position), header.baseOffset < logEnd.value {
                if header.baseOffset >= start.value {
                    if header.recordCount > 0 { largest = max(largest, header.maxTimestamp) }
                } else if header.lastOffset >= start.value, header.recordCount > 0,
                    let batch = try scanner.bytes(at: position, count: header.sizeInBytes)
                {
                    largest = max(largest, Self.maxTimestamp(from: start, in: batch, header))
                }
                position += Int64(header.sizeInBytes)
                if scanner.bytesRead >= Self.stepBytes { return false }
            }
            return true
        }
        remainingMax[segment.baseOffset] = largest
        if isDone { (target, newest) = (nil, (-1, 0)) }
        stage = isDone ? .segment(behind: start) : .measuringRemaining(segment, position: position)
        return .more
    }

    /// The header's if the records cannot be read; the search then deals with that batch.
    package static func maxTimestamp(from start: Offset, in batch: UnsafeRawBufferPointer, _ header: BatchHeader) -> Int64 {
        var largest: Int64 = -1
        do throws(RecordError) {
            try withPayload(of: batch.bytes, header: header, limit: unpackedBytesMax) { payload throws(RecordError) in
                try forEachRecord(in: payload, count: header.recordCount) { record throws(RecordError) in
                    if header.offset(of: record) >= start.value { largest = max(largest, header.timestamp(of: record)) }
                }
            }
        } catch {
            return header.maxTimestamp
        }
        return largest
    }

    // MARK: - Within a segment

    private mutating func beginSearching(_ segment: SegmentView, _ target: Int64) throws(LogError) -> Step {
        let start = startOffset
        let found = try reading(segment) { () throws(DiskError) in
            // Everything before the entry's batch is older than the entry, and so than what is sought.
            let floor = try segment.times.last(disk) { $0.timestamp <= target }
            let from = floor.map { segment.baseOffset + Int64($0.1.relativeOffset) } ?? segment.baseOffset
            var search = SegmentSearch(segment, disk: disk)
            return try search.batch(at: max(from, start))
        }
        switch found {
        case .batch(let place): stage = .searching(segment, position: place.position)
        case .nothing: stage = stage(afterSearching: segment)
        case .damaged(let position, let detail):
            throw .corrupted(path: segment.path, offset: start, position: position, detail: detail)
        }
        return .more
    }

    private enum Met {
        case record(TimestampedOffset)
        case segmentEnd, bound, stepEnd
        case damage(String)
    }

    private mutating func search(_ segment: SegmentView, from start: Int64) throws(LogError) -> Step {
        guard let target else { invariantFailed("timestamp lookup without a target") }
        var position = start
        let aborted = first == nil ? [] : try reader.abortedIndexes(from: segment, cuts: cuts)
        let met = try reading(segment) { () throws(DiskError) in
            try walk(segment, &position, to: target, skipping: aborted)
        }
        switch met {
        case .record(let found): return .found(found)
        case .bound where bound < logEnd: return .found(nil)
        case .bound, .segmentEnd: stage = stage(afterSearching: segment)
        case .stepEnd: stage = .searching(segment, position: position)
        case .damage(let detail):
            throw .corrupted(
                path: segment.path, offset: segment.baseOffset, position: position, detail: detail)
        }
        return .more
    }

    private func walk(_ segment: SegmentView, _ position: inout Int64, to target: Int64, skipping aborted: [AbortedIndex])
        throws(DiskError) -> Met
    {
        let start = position
        var skipped: AbortedEntry?
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
        while true {
            switch try scanner.header(at: position) {
            case .end: return .segmentEnd
            case .damaged(let detail): return .damage(detail)
            case .batch(let header):
                guard header.baseOffset < bound.value else { return .bound }
                if skipped?.contains(header) != true || !header.isTransactional {
                    skipped = header.isTransactional ? try AbortedEntry.containing(header, in: aborted, disk) : nil
                }
                if header.maxTimestamp >= target, header.recordCount > 0, first == nil || !header.isControl, skipped == nil {
                    // A large batch has a step of its own.
                    if position > start, scanner.bytesRead + header.sizeInBytes > Self.stepBytes {
                        return .stepEnd
                    }
                    guard let batch = try scanner.bytes(at: position, count: header.sizeInBytes) else {
                        return .damage("unexpected end of file")
                    }
                    do throws(RecordError) {
                        if let found = try Self.record(atOrAfter: target, in: batch, header, from: startOffset, bound: bound) {
                            return .record(found)
                        }
                    } catch {
                        return .damage("\(error)")
                    }
                }
                position += Int64(header.sizeInBytes)
            }
            if scanner.bytesRead >= Self.stepBytes { return .stepEnd }
        }
    }

    package static func record(
        atOrAfter target: Int64, in batch: UnsafeRawBufferPointer, _ header: BatchHeader, from startOffset: Offset, bound: Offset
    ) throws(RecordError) -> TimestampedOffset? {
        let start = startOffset.value
        let found: (offset: Int64, timestamp: Int64)?
        do throws(RecordError) {
            // Not only the first of that time: it may lie below the log's start, which can be inside a batch.
            found = try withPayload(of: batch.bytes, header: header, limit: Self.unpackedBytesMax) {
                payload throws(RecordError) in
                var at = 0
                while at < payload.byteCount {
                    let record = try readRecord(payload, &at)
                    let (offset, time) = (header.offset(of: record), header.timestamp(of: record))
                    if time >= target, offset >= start { return (offset, time) }
                }
                return nil
            }
        } catch {
            // Too much to unpack, or nothing that could be unpacked, though it is what the producer sent: the batch's beginning is a
            // little early, and never late.
            if case .tooLarge = error {} else if !batchChecksumHolds(batch, header: header) { throw error }
            let hasFirstTime = header.timestampType == .createTime && !header.hasDeleteHorizon
            found = (max(header.baseOffset, start), hasFirstTime ? header.baseTimestamp : header.maxTimestamp)
        }
        guard let found, found.offset < bound.value, found.offset <= header.lastOffset else { return nil }
        return TimestampedOffset(
            offset: Offset(found.offset), timestamp: Timestamp(milliseconds: found.timestamp),
            leaderEpoch: LeaderEpoch(header.partitionLeaderEpoch))
    }
}
