/// Rebuilds ZooKeeper's last state from the newest valid snapshot and the logs, and looks for missing transactions.
struct LogReplay {
    private var tree: SourceTree = .initial
    private var findings: ImportSource.Findings = ImportSource.Findings()
    private var applied: Int64 = 0
    private var lastLogged: Int64 = 0
    private var hasHistory: Bool = false
    /// The highest zxid that a snapshot or a file name proves to have existed.
    private var expected: Int64 = 0
    /// Transactions that the names of snapshots prove, even if those are unreadable.
    private var named: [Int64] = []

    /// Both lists are sorted by zxid.
    static func run(snapshots: [ZooKeeperDirectory.File], logs: [ZooKeeperDirectory.File]) throws
        -> ImportSource
    {
        var replay = LogReplay()
        replay.load(snapshots)
        // A log is named after its first transaction.
        for log in logs[(logs.lastIndex { $0.zxid <= replay.applied } ?? 0)...] {
            let bytes = try Files.read(log.path)
            do { try replay.apply(bytes, of: log) } catch { throw ArchiveError("\(log.path): \(error)") }
        }
        if logs.isEmpty {
            replay.findings.losses.append(
                "there are no transaction logs; pass ZooKeeper's dataLogDir as --log-dir")
        } else if replay.lastLogged < replay.expected {
            replay.findings.losses.append(
                "the logs end at zxid \(zxidText(replay.lastLogged)), but ZooKeeper reached \(zxidText(replay.expected))"
            )
        }
        return try replay.tree.finish(at: max(replay.applied, replay.expected), findings: replay.findings)
    }

    private static func counter(_ zxid: Int64) -> Int64 { zxid & 0xFFFF_FFFF }

    private mutating func load(_ snapshots: [ZooKeeperDirectory.File]) {
        named = snapshots.map(\.zxid).filter { Self.counter($0) != 0 }
        for file in snapshots.reversed() {
            // The start of an epoch is not a transaction.
            if Self.counter(file.zxid) != 0 { expected = max(expected, file.zxid) }
            do {
                let snapshot = try ZooKeeperSnapshot(try Files.read(file.path))
                (tree, applied, expected) = (snapshot.tree, file.zxid, max(expected, snapshot.highestZxid))
                hasHistory = true
                return
            } catch {
                findings.warnings.append("ignored \(file.path): \(error)")
            }
        }
    }

    private mutating func apply(_ bytes: [UInt8], of file: ZooKeeperDirectory.File) throws {
        if Self.counter(file.zxid) > 1 { expected = max(expected, file.zxid - 1) }
        var log = try TransactionLog(bytes)
        while let entry = try log.next() {
            switch entry {
            case .transaction(let transaction): try apply(transaction)
            case .torn(let at):
                findings.warnings.append("ignored an incomplete last record at byte \(at) of \(file.path)")
            case .corrupt(_, let next?) where next &- 1 <= applied: break  // The snapshot has what was lost.
            case .corrupt(let at, _): findings.losses.append("\(file.path) is corrupt at byte \(at)")
            }
        }
    }

    private mutating func apply(_ transaction: LoggedTransaction) throws {
        let zxid = transaction.zxid
        lastLogged = max(lastLogged, zxid)
        guard zxid > applied else { return }
        // Without a snapshot, a later first epoch means that earlier logs may have been purged.
        let startsEpoch = Self.counter(zxid) <= 1 && (hasHistory || zxid >> 32 == 1)
        if zxid != applied + 1, !startsEpoch || named.contains(where: { applied < $0 && $0 < zxid }) {
            findings.losses.append(
                "the logs have a gap between zxids \(zxidText(applied)) and \(zxidText(zxid))")
        }
        try transaction.apply(to: &tree)
        (applied, hasHistory) = (zxid, true)
    }
}
