import Vocabulary

/// Where writes go in a file that is used round and round, and grows only where going round would run into what is still needed.
struct JournalRing {
    /// The file is written up to here.
    private(set) var end: Int64
    /// Where the next write goes, if it fits in there.
    private(set) var next = JournalFormat.firstWrite
    /// Where the oldest write lies that is needed.
    private(set) var tail = JournalFormat.firstWrite
    /// Where the last write of the lap before ends.
    private var lapEnd = JournalFormat.firstWrite

    init(end: Int64) {
        self.end = end
    }

    /// A place for so many bytes; nil when there is none. It never ends at the tail: `next == tail` means that nothing is needed.
    func place(for byteCount: Int) -> Int64? {
        let count = Int64(byteCount)
        if next < tail { return next + count < tail ? next : nil }
        if next + count <= end { return next }
        return JournalFormat.firstWrite + count < tail ? JournalFormat.firstWrite : nil
    }

    mutating func take(_ byteCount: Int) -> Int64 {
        guard let position = place(for: byteCount) else { invariantFailed("the journal has no space for \(byteCount) bytes") }
        if position < next { lapEnd = next }
        next = position + Int64(byteCount)
        return position
    }

    /// Bytes from the tail to the next write.
    var neededBytes: Int64 { next >= tail ? next - tail : lapEnd - tail + next - JournalFormat.firstWrite }

    /// Set while writes are catching up with the tail. Growth then adds no space for them.
    var wrappedSize: Int64? { next < tail ? lapEnd : nil }

    mutating func release(to position: Int64) { tail = position }

    mutating func grew(to end: Int64) { self.end = max(self.end, end) }
}
