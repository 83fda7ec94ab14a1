import Ports
import Synchronization
import Vocabulary

/// An entry of fixed size, big-endian, in an index file.
protocol IndexEntry: Equatable, Sendable {
    static var byteCount: Int { get }
    init(_ bytes: UnsafeRawBufferPointer, at: Int)
    func write(_ out: UnsafeMutableRawBufferPointer, at: Int)
}

/// A file of sorted entries, of which those of a growing segment are also in memory.
///
/// Nothing is read or even opened before it is needed, and entries are written in one go at roll, checkpoint and
/// close, so that an index costs an idle partition nothing and a busy one no system call per entry. Old entries are
/// searched by `pread`; no mapping, so no limit on the number of maps.
///
/// The log that has the index is the only one to change it; readers search it from any thread meanwhile. The lock is
/// never held while the disk works, so that a reader may find the file cut under it: `.corrupt` says so.
final class IndexFile<Entry: IndexEntry>: Sendable {
    private enum Stage { case unopened, open, closed }

    private struct Contents {
        var stage: Stage
        var file: FileID?
        /// When it was opened, the file's size was one of whole entries.
        var isWhole = true
        /// Entries below this number are in the file only.
        var tailStart = 0
        var tail: [Entry] = []
        /// Entries below this number are in the file.
        var flushed = 0
        /// Something stands in the file behind them, and must go before more is written.
        var isTooLong = false

        var count: Int { tailStart + tail.count }
    }

    /// How many entries are read at once, rather than halving further: a page.
    private static var blockCount: Int { 4096 / Entry.byteCount }

    let path: String
    private let contents: Mutex<Contents>
    /// Asked for with each batch that is appended.
    private let number = Atomic(0)
    private let damage = Atomic(false)

    init(path: String, isNew: Bool) {
        self.path = path
        contents = Mutex(Contents(stage: isNew ? .open : .unopened))
    }

    var count: Int { number.load(ordering: .relaxed) }
    var flushedCount: Int { contents.withLock { $0.flushed } }
    var isFlushed: Bool { contents.withLock { $0.flushed == $0.count } }
    /// Nil when there is none yet.
    var file: FileID? { contents.withLock { $0.file } }

    /// A reader found that the entries do not agree with the batches. The log makes them anew when it can.
    var isDamaged: Bool { damage.load(ordering: .relaxed) }
    func reportDamage() { damage.store(true, ordering: .relaxed) }

    private func change<R: Sendable>(_ body: (inout sending Contents) -> sending R) -> R {
        contents.withLock { contents in
            defer { number.store(contents.count, ordering: .relaxed) }
            return body(&contents)
        }
    }

    /// Looks at what is on disk; a missing file has no entries.
    /// - Returns: whether the file's size was one of whole entries.
    @discardableResult
    func open(_ disk: any Disk) throws(DiskError) -> Bool {
        let (stage, isWhole) = contents.withLock { ($0.stage, $0.isWhole) }
        switch stage {
        case .open: return isWhole
        case .closed: throw DiskError(.notFound, "open", path, detail: "its log is closed")
        case .unopened: break
        }
        var found: (file: FileID, size: Int)?
        do throws(DiskError) {
            let file = try disk.open(path, .existing)
            do throws(DiskError) {
                found = (file, Int(try disk.size(file)))
            } catch {
                disk.close(file)
                throw error
            }
        } catch {
            guard error.reason == .notFound else { throw error }
        }
        let opened = found
        let isFirst = change { contents in
            guard contents.stage == .unopened else { return false }
            contents.stage = .open
            guard let opened else { return true }
            contents.file = opened.file
            contents.tailStart = opened.size / Entry.byteCount
            contents.flushed = contents.tailStart
            contents.isWhole = opened.size % Entry.byteCount == 0
            contents.isTooLong = !contents.isWhole
            return true
        }
        // Another reader was faster.
        if !isFirst, let opened { disk.close(opened.file) }
        return (opened?.size ?? 0) % Entry.byteCount == 0
    }

    func append(_ entry: Entry) {
        change { contents in
            invariant(contents.stage == .open, "\(path) must be opened before it grows")
            contents.tail.append(entry)
        }
    }

    // MARK: - Searching

    /// With `mayWait` false only what lies in memory or the page cache is looked at: else `.wouldWait` is thrown.
    func entry(_ number: Int, _ disk: any Disk, mayWait: Bool = true) throws(DiskError) -> Entry {
        let (known, file) = contents.withLock { contents -> (Entry?, FileID?) in
            let place = number - contents.tailStart
            return (contents.tail.indices.contains(place) ? contents.tail[place] : nil, contents.file)
        }
        if let known { return known }
        var entry: Entry?
        try read(number..<number + 1, file, disk, mayWait) { entry = $0 }
        return entry!
    }

    func last(_ disk: any Disk, mayWait: Bool = true) throws(DiskError) -> Entry? {
        try ready(disk, mayWait)
        let count = count
        return count == 0 ? nil : try entry(count - 1, disk, mayWait: mayWait)
    }

    /// The last entry for which `belongs` holds, and its number; it holds for a prefix of them.
    func last(
        _ disk: any Disk, mayWait: Bool = true, where belongs: (Entry) -> Bool
    ) throws(DiskError) -> (Int, Entry)? {
        try ready(disk, mayWait)
        let (found, file, inFile) = contents.withLock { contents -> ((Int, Entry)?, FileID?, Int) in
            let behind = contents.tail.partitionPoint(where: { !belongs($0) })
            guard behind > 0 else { return (nil, contents.file, contents.tailStart) }
            return ((contents.tailStart + behind - 1, contents.tail[behind - 1]), nil, 0)
        }
        if let found { return found }
        // The answer is among the entries `low..<high`, or it is `low - 1`.
        var low = 0
        var high = inFile
        var last: (Int, Entry)?
        while high - low > Self.blockCount {
            let middle = (low + high) / 2
            var entry: Entry?
            try read(middle..<middle + 1, file, disk, mayWait) { entry = $0 }
            if belongs(entry!) { (low, last) = (middle + 1, (middle, entry!)) } else { high = middle }
        }
        var number = low
        try read(low..<high, file, disk, mayWait) { entry in
            if belongs(entry) { last = (number, entry) }
            number += 1
        }
        return last
    }

    /// The first entry for which `isBehind` holds; it does not for a prefix of them.
    func first(_ disk: any Disk, mayWait: Bool, where isBehind: (Entry) -> Bool) throws(DiskError) -> Entry? {
        let before = try last(disk, mayWait: mayWait) { !isBehind($0) }
        let next = before.map { $0.0 + 1 } ?? 0
        return next < count ? try entry(next, disk, mayWait: mayWait) : nil
    }

    /// Some entries from that one on: a page of them, or what is in memory.
    func entries(from number: Int, _ disk: any Disk, mayWait: Bool) throws(DiskError) -> [Entry] {
        let (known, file, end) = contents.withLock { contents -> ([Entry], FileID?, Int) in
            let place = number - contents.tailStart
            return (place >= 0 ? Array(contents.tail.dropFirst(place)) : [], contents.file, min(contents.tailStart, number + Self.blockCount))
        }
        if number >= end { return known }
        var entries: [Entry] = []
        entries.reserveCapacity(end - number)
        try read(number..<end, file, disk, mayWait) { entries.append($0) }
        return entries
    }

    /// Every entry, in order.
    func forEach(_ disk: any Disk, _ body: (Entry) -> Void) throws(DiskError) {
        try open(disk)
        let (file, inFile, tail) = contents.withLock { ($0.file, $0.tailStart, $0.tail) }
        for from in stride(from: 0, to: inFile, by: 4096) {
            try read(from..<min(from + 4096, inFile), file, disk, true, body)
        }
        tail.forEach(body)
    }

    private func ready(_ disk: any Disk, _ mayWait: Bool) throws(DiskError) {
        if !mayWait, contents.withLock({ $0.stage == .unopened }) {
            throw DiskError(.wouldWait, "open", path)
        }
        try open(disk)
    }

    private func read(
        _ numbers: Range<Int>, _ file: FileID?, _ disk: any Disk, _ mayWait: Bool, _ body: (Entry) -> Void
    ) throws(DiskError) {
        guard !numbers.isEmpty else { return }
        guard let file else { throw DiskError(.corrupt, "read", path, detail: "the file does not exist") }
        let byteCount = numbers.count * Entry.byteCount
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: 8)
        defer { buffer.deallocate() }
        let position = Int64(numbers.lowerBound * Entry.byteCount)
        let got =
            mayWait
            ? try disk.read(file, at: position, into: buffer)
            : try disk.readResident(file, at: position, into: buffer)
        guard got == byteCount else {
            throw mayWait
                ? DiskError(.corrupt, "read", path, detail: "unexpected end of file")
                : DiskError(.wouldWait, "read", path)
        }
        let bytes = UnsafeRawBufferPointer(buffer)
        for index in 0..<numbers.count { body(Entry(bytes, at: index * Entry.byteCount)) }
    }

    // MARK: - Changing

    /// Drops the entries from `number` on, in the file too.
    func truncate(toCount number: Int, _ disk: any Disk) throws(DiskError) {
        try open(disk)
        if number == 0 { damage.store(false, ordering: .relaxed) }
        let file = change { contents -> FileID? in
            if number < contents.tailStart {
                contents.tail = []
                contents.tailStart = number
            } else if number < contents.count {
                contents.tail.removeLast(contents.count - number)
            }
            if number < contents.flushed {
                contents.flushed = number
                contents.isTooLong = true
            }
            return contents.isTooLong ? contents.file : nil
        }
        if let file { try cut(file, disk) }
    }

    private func cut(_ file: FileID, _ disk: any Disk) throws(DiskError) {
        try disk.truncate(file, to: Int64(contents.withLock { $0.flushed } * Entry.byteCount))
        change { contents in
            contents.isTooLong = false
            contents.isWhole = true
        }
    }

    /// Writes what is not in the file yet, making it when it is missing.
    /// - Returns: whether the file is new.
    @discardableResult
    func flush(_ disk: any Disk) throws(DiskError) -> Bool {
        try open(disk)
        let (known, isTooLong) = contents.withLock { ($0.file, $0.isTooLong) }
        let file: FileID
        if let known {
            file = known
            if isTooLong { try cut(file, disk) }
        } else {
            file = try disk.open(path, .create)
            try disk.truncate(file, to: 0)
            change { $0.file = file }
        }
        let (from, fresh) = contents.withLock { ($0.flushed, Array($0.tail[($0.flushed - $0.tailStart)...])) }
        guard !fresh.isEmpty else { return known == nil }
        let buffer = UnsafeMutableRawBufferPointer.allocate(
            byteCount: fresh.count * Entry.byteCount, alignment: 8)
        defer { buffer.deallocate() }
        for (index, entry) in fresh.enumerated() { entry.write(buffer, at: index * Entry.byteCount) }
        try disk.write([UnsafeRawBufferPointer(buffer)], to: file, at: Int64(from * Entry.byteCount))
        change { $0.flushed = from + fresh.count }
        return known == nil
    }

    /// Gives the memory back; everything must be in the file.
    func dropTail() {
        change { contents in
            invariant(
                contents.flushed == contents.count,
                "\(path): \(contents.count - contents.flushed) entries would be lost")
            contents.tailStart = contents.count
            contents.tail = []
        }
    }

    /// Nothing is to be asked or changed here any more.
    func close(_ disk: any Disk) {
        let file = change { contents in
            defer { contents = Contents(stage: .closed) }
            return contents.file
        }
        if let file { disk.close(file) }
    }
}
