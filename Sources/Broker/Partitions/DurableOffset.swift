import Vocabulary

/// How far a replica's records are on stable storage: in the log's files, or in the journal, which completes the files after a crash.
///
/// A burst goes to the journal or, where that is better, has the files synced. Either may be done first, and nothing counts before all
/// that lies below it does.
struct DurableOffset: Sendable {
    /// Everything below is durable.
    private(set) var value: Offset
    /// Everything below is so in the log's files.
    private(set) var inFiles: Offset
    /// What is under way in the journal: up to where, with which write. Two or three, since writes come one by one.
    private var journaled: [(write: UInt64, end: Offset, byteCount: Int)] = []
    /// These records, and perhaps some between them, are in the files only, and no sync covers them yet.
    private var besides: Range<Offset>?
    /// As far as the journal's writes have come behind those.
    private var beyond: Offset = 0

    init(_ value: Offset) {
        self.value = value
        inFiles = value
    }

    /// What is journaled now stands on nothing that might be lost.
    var isContinuous: Bool { besides == nil }

    /// Bytes that wait for the journal.
    var journaledBytes: Int { journaled.reduce(0) { $0 + $1.byteCount } }

    /// - Parameter journalWrite: the write of the journal that will hold them; nil: they are in the files only.
    mutating func appended(_ offsets: Range<Offset>, byteCount: Int, journalWrite: UInt64?) {
        if let journalWrite {
            journaled(upTo: offsets.upperBound, byteCount, with: journalWrite)
        } else {
            besides = (besides?.lowerBound ?? offsets.lowerBound)..<offsets.upperBound
        }
    }

    private mutating func journaled(upTo end: Offset, _ byteCount: Int, with write: UInt64) {
        if let last = journaled.indices.last, journaled[last].write == write {
            journaled[last].end = end
            journaled[last].byteCount += byteCount
        } else {
            journaled.append((write, end, byteCount))
        }
    }

    /// All writes of the journal up to that one are on the disk.
    mutating func journalWritten(upTo write: UInt64) {
        while let first = journaled.first, first.write <= write {
            journaled.removeFirst()
            if let besides, first.end > besides.lowerBound {
                beyond = max(beyond, first.end)
            } else {
                value = max(value, first.end)
            }
        }
    }

    /// - Returns: whether this made records durable that bypassed the journal.
    @discardableResult
    mutating func filesSynced(upTo end: Offset) -> Bool {
        inFiles = max(inFiles, end)
        value = max(value, end)
        guard let besides else { return false }
        if end < besides.upperBound {
            self.besides = max(besides.lowerBound, end)..<besides.upperBound
        } else {
            self.besides = nil
            value = max(value, beyond)
        }
        return end > besides.lowerBound
    }

    /// The log was cut.
    mutating func limit(to end: Offset) {
        value = min(value, end)
        inFiles = min(inFiles, end)
        beyond = min(beyond, end)
        for index in journaled.indices { journaled[index].end = min(journaled[index].end, end) }
        if let besides { self.besides = besides.lowerBound < end ? besides.lowerBound..<min(besides.upperBound, end) : nil }
    }
}
