import Client
import ClientRuntime
import JSONValues
import Platform
import Records
import Vocabulary

/// Reads one page of records, forwards or backwards, and merges the partitions by timestamp.
struct RecordBrowser {
    private struct Match {
        let offset: Int64
        let timestamp: Int64
        let json: JSON
        let bytes: Int
    }

    private struct Reader {
        /// What has not been scanned. It shrinks from the end at which the reading starts.
        var unread: Range<Int64>
        /// In the order of reading.
        var matches: ArraySlice<Match> = []
        /// Logs can only be fetched forwards, so reading backwards fetches this many offsets before the end at a time.
        var window: Int64
        /// The timestamp of the record that adjoins `unread`. Nil before the first scan.
        var reached: Int64?
    }

    private static let scanBytesMax: Int = 64 << 20
    private static let scanMs: Int64 = 5000
    private static let responseBytesMax: Int = 8 << 20

    private let source: RecordSource
    private let format: RecordJSON
    private let isBackwards: Bool
    private let limit: Int
    private let deadline: Instant
    private var readers: [Int32: Reader] = [:]
    /// With the positions that a cursor must keep.
    private var unavailable: [Int32: Int64?] = [:]
    private var scanned: (records: Int, bytes: Int) = (0, 0)
    private var isThrottled: Bool = false
    /// A partition lost its leader during the read or between two pages. The response has a cursor, with which the client gets the rest.
    private var hasLostPartition: Bool = false

    /// - Parameter topic: default: the one in the path.
    init(_ call: APICall, topic: String? = nil, deadLetters: DeadLetterJSON? = nil) throws {
        if call.integer("offset") != nil, call.integer("timestamp") != nil {
            throw APIError.invalid("Give either offset or timestamp.")
        }
        source = try RecordSource(call, topic: topic)
        format = RecordJSON(call, topic: source.name, deadLetters: deadLetters)
        (isBackwards, limit) = (call.text("order") == "newest", Int(call.integer("limit") ?? 100))
        try source.requireReadPermission()
        let (starts, ends) = (
            try source.offsets(at: PartitionQueries.earliest), try source.offsets(at: PartitionQueries.latest)
        )
        let cursor = try call.text("cursor").map(source.parse)
        let resumed = cursor?.positions ?? [:]
        let window = max(1, min(Int64(limit / source.partitions.count + 1), cursor?.hint ?? .max))
        // Backwards, a position is the offset after the first record to return.
        let step: Int64 = isBackwards ? 1 : 0
        var byTime: [Int32: Int64]?
        if let time = call.integer("timestamp"), resumed.count < source.partitions.count {
            byTime = try source.offsets(at: time + step)
        }
        deadline = SystemClock.instant().adding(milliseconds: Self.scanMs)
        for partition in source.partitions {
            guard let start = starts[partition], let end = ends[partition].map({ max(start, $0) }),
                resumed[partition] != nil || byTime == nil || byTime?[partition] != nil
            else {
                unavailable[partition] = .some(resumed[partition])
                if resumed[partition] != nil { hasLostPartition = true }
                continue
            }
            let sought =
                byTime?[partition].map { $0 < 0 ? end : $0 } ?? call.integer("offset").map { $0 + step }
            let position = min(max(resumed[partition] ?? sought ?? (isBackwards ? end : start), start), end)
            readers[partition] = Reader(
                unread: isBackwards ? start..<position : position..<end,
                window: window)
        }
        if readers.isEmpty { throw APIError(.leaderNotAvailable, about: "topic \(source.name)") }
    }

    mutating func read() throws -> JSON {
        var (items, bytes) = ([JSON](), 0)
        while items.count < limit, bytes < Self.responseBytesMax {
            let heads = readers.compactMap { partition, reader in
                reader.matches.first.map { (timestamp: $0.timestamp, partition: partition) }
            }
            let head = isBackwards ? heads.max(by: <) : heads.min(by: <)
            // A partition without a match in hand may have an earlier one, until it is scanned up to the head's time.
            // Without budget, the known matches are merged.
            let waiting = readers.filter { _, reader in
                guard reader.matches.isEmpty, !reader.unread.isEmpty else { return false }
                guard let reached = reader.reached, let head else { return true }
                return isBackwards ? reached >= head.timestamp : reached <= head.timestamp
            }
            if !waiting.isEmpty, hasBudget {
                try scan(waiting, wanted: limit - items.count)
                continue
            }
            guard let head, let match = readers[head.partition]?.matches.popFirst() else { break }
            items.append(match.json)
            bytes += match.bytes
        }
        let isAtEnd =
            !hasLostPartition && readers.values.allSatisfy { $0.matches.isEmpty && $0.unread.isEmpty }
        var positions = unavailable.compactMapValues { $0 }
        for (partition, reader) in readers {
            positions[partition] =
                isBackwards
                ? reader.matches.first.map { $0.offset + 1 } ?? reader.unread.upperBound
                : reader.matches.first?.offset ?? reader.unread.lowerBound
        }
        // Under a quota, finding a window that fits one fetch can take several requests.
        let window = isBackwards && !hasBudget ? readers.values.map(\.window).min() : nil
        return [
            "items": .array(items),
            "next": isAtEnd ? .null : .string(source.cursor(of: positions, hint: window)),
            "stoppedBy": .string(isAtEnd ? "end" : items.count == limit ? "limit" : "budget"),
            "scannedRecords": .of(scanned.records),
            "undecodedRecords": .of(format.decoding?.failedRecords ?? 0),
            "scannedBytes": .of(scanned.bytes), "unavailablePartitions": .of(unavailable.keys.sorted()),
        ]
    }

    private var hasBudget: Bool {
        !isThrottled && scanned.bytes < Self.scanBytesMax && SystemClock.instant() < deadline
    }

    private mutating func scan(_ waiting: [Int32: Reader], wanted: Int) throws {
        let starts = waiting.mapValues {
            isBackwards ? max($0.unread.lowerBound, $0.unread.upperBound - $0.window) : $0.unread.lowerBound
        }
        let fetched = try source.fetch(starts, before: waiting.mapValues(\.unread.upperBound))
        isThrottled = fetched.isThrottled
        let isEmpty = !isThrottled && fetched.chunks.values.allSatisfy(\.bytes.isEmpty)
        for (partition, var reader) in waiting {
            // The response was full before the partition's leader was asked.
            if !isEmpty, fetched.chunks[partition]?.highWatermark == -1 { continue }
            // A new leader's high watermark may lag.
            guard let chunk = fetched.chunks[partition],
                !chunk.bytes.isEmpty || chunk.highWatermark.value >= reader.unread.upperBound
            else {
                if isThrottled { continue }
                unavailable[partition] = isBackwards ? reader.unread.upperBound : reader.unread.lowerBound
                (readers[partition], hasLostPartition) = (nil, true)
                continue
            }
            // Another partition's batch may have taken the room. If none did, compaction has removed the rest.
            if chunk.bytes.isEmpty, !isEmpty { continue }
            let fetchedEnd = isEmpty ? reader.unread.upperBound : chunk.next.value
            if isBackwards {
                try scanBackwards(chunk, fetchedEnd: fetchedEnd, &reader, wanted: wanted)
            } else {
                let next = try collect(chunk, into: &reader, countMax: wanted)
                reader.unread = (isEmpty ? fetchedEnd : next)..<reader.unread.upperBound
            }
            readers[partition] = reader
            if !hasBudget { break }
        }
    }

    private mutating func scanBackwards(
        _ chunk: FetchedChunk, fetchedEnd: Int64, _ reader: inout Reader, wanted: Int
    ) throws {
        let (end, reached) = (reader.unread.upperBound, reader.reached)
        let next = try collect(chunk, into: &reader, countMax: .max)
        guard fetchedEnd >= end, next >= chunk.next.value else {
            // The window is more than one fetch or one response holds.
            reader.reached = reached
            (reader.matches, reader.window) = (
                [], max(1, min(next - chunk.from.value, (end - chunk.from.value) / 2))
            )
            return
        }
        if reader.matches.count < wanted { reader.window = min(2 * reader.window, 1 << 40) }
        reader.matches.reverse()
        reader.unread = reader.unread.lowerBound..<chunk.from.value
    }

    /// Takes at least one record.
    /// - Returns: the offset to continue at.
    private mutating func collect(_ chunk: FetchedChunk, into reader: inout Reader, countMax: Int) throws
        -> Int64
    {
        let (format, bytesMax) = (format, Self.responseBytesMax / (isBackwards ? 1 : readers.count))
        var (matches, kept, records, bytes) = (ArraySlice<Match>(), 0, 0, 0)
        var reached: Int64?
        let next = try RecordSource.walk(chunk) { record, payload in
            guard matches.count < countMax, kept < bytesMax, bytes < Self.scanBytesMax else { return false }
            // The time to decode a record is not proportional to its size.
            if format.decoding != nil, records > 0, SystemClock.instant() >= deadline { return false }
            if records == 0 || !isBackwards { reached = record.timestamp.milliseconds }
            records += 1
            bytes +=
                8 + (record.view.key?.count ?? 0) + (record.view.value?.count ?? 0)
                + record.view.headers.count
            guard let (json, size) = format.match(record, in: chunk.place, payload) else { return true }
            matches.append(
                Match(
                    offset: record.offset.value, timestamp: record.timestamp.milliseconds, json: json,
                    bytes: size))
            kept += size
            return true
        }
        reader.matches = matches
        reader.reached = reached ?? reader.reached
        scanned = (scanned.records + records, scanned.bytes + bytes)
        return next
    }
}
