import Consensus
import Ports
import Vocabulary

/// `commit-hint`: a position of the metadata log that was committed, and durable here, when the file was written.
///
/// Committed entries are never truncated, so any value that was ever written stays true. The file is therefore
/// overwritten in place and never fsynced; a torn or missing one says nothing.
struct CommitHintFile {
    private static let path: String = QuorumLog.directory + "/commit-hint"
    private static let intervalMs: Int64 = 50

    private let disk: any Disk
    private(set) var position: LogPosition = .start
    private var nextWrite = Instant(nanoseconds: .min)

    @_optimize(none)
    init(_ disk: any Disk) throws(DiskError) {
        self.disk = disk
        guard let bytes = try disk.readWhole(Self.path),
            let lines = try? CheckedText.decode(bytes, of: Self.path),
            lines.count == 2, let end = Int64(lines[0].value), let term = Int32(lines[1].value)
        else { return }
        position = LogPosition(end: Offset(end), term: LeaderEpoch(term))
    }

    /// When to call `advance(to:at:)` so that this offset is written. Nil if it is already.
    func due(for end: Offset) -> Instant? { end > position.end ? nextWrite : nil }

    mutating func advance(to new: LogPosition, at now: Instant) throws(DiskError) {
        guard let due = due(for: new.end), due <= now else { return }
        nextWrite = now.adding(milliseconds: Self.intervalMs)
        position = new
        let file = try disk.open(Self.path, .create)
        defer { disk.close(file) }
        try disk.writeBytes(
            CheckedText.encode([("offset", "\(new.end)"), ("term", "\(new.term)")]), to: file, at: 0)
    }
}
