package import Consensus
import Ports
import Vocabulary

/// The snapshots of this replica: the newest one, one in the making, one that the leader sends, and what others are sent.
package struct Snapshots {
    package private(set) var newest: SnapshotID
    package private(set) var newestBytes: Int64
    /// When the newest was taken, or the loop began.
    var taken: Instant
    /// One that is being written.
    package var inMaking: SnapshotInMaking?
    /// One that the leader sends.
    var incoming: IncomingSnapshot?
    /// The state that the leader's last whole snapshot holds, not installed yet.
    var arrived: SnapshotState?

    /// Up to where it was last looked whether there is enough for another one.
    var measuredTo: Offset = 0
    /// One is to be taken as soon as none is in the making, whether it is due or not.
    var isWanted = false
    /// There was no room for one: it need not be tried with every entry.
    var fullUntil = Instant(nanoseconds: 0)
    /// Entries before the next one's end cannot be read: nobody is sent them any more.
    var replacesDamage = false
    /// Found damaged last: nobody is sent it any more.
    private(set) var damaged: SnapshotID?
    /// Those who are getting an older one that is damaged are to get the newest.
    var sendsNewest = false

    private let disk: any Disk
    /// Open for those who get it.
    private var reading: (id: SnapshotID, file: FileID)?
    /// Which of them each replica was sent from its begin.
    private var begun = [ReplicaKey: SnapshotID]()

    init(_ newest: SnapshotID, bytes: Int64, disk: any Disk, now: Instant) {
        self.newest = newest
        newestBytes = bytes
        self.disk = disk
        taken = now
    }

    /// Its file is in its place, in that of an older one of the same end maybe.
    @_optimize(none)
    mutating func became(_ id: SnapshotID, bytes: Int64) {
        newest = id
        newestBytes = bytes
        if damaged == id { damaged = nil }
        begun = begun.filter { $0.value != id }
        if reading?.id == id { stopReading() }
    }

    private mutating func stopReading() {
        if let reading { disk.close(reading.file) }
        reading = nil
    }

    /// One is to be taken though nothing has changed: it is to take the place of what is damaged.
    package var isReplacementDue: Bool { damaged == newest || replacesDamage }

    // MARK: - For others

    /// A piece that a replica gets; nil when that snapshot is known to be damaged.
    ///
    /// One that begins again may have found damage in what it got: then our file is read once whole. It blocks for that, seldom.
    /// - Throws: `SnapshotDamage` when it is found to be damaged now.
    mutating func read(_ chunk: SnapshotChunk, for key: ReplicaKey) throws -> [UInt8]? {
        if chunk.position == 0, begun.updateValue(chunk.snapshot, forKey: key) == chunk.snapshot {
            do {
                try SnapshotFile.read(disk, SnapshotFile.path(chunk.snapshot)) { _, _ in }
            } catch let damage as SnapshotDamage {
                damaged = chunk.snapshot
                throw damage
            }
        }
        if damaged == chunk.snapshot { return nil }
        if reading?.id != chunk.snapshot {
            stopReading()
            reading = (chunk.snapshot, try disk.open(SnapshotFile.path(chunk.snapshot), .existing))
        }
        let bytes = try disk.readBytes(reading!.file, at: chunk.position, count: chunk.count)
        guard bytes.count == chunk.count else {
            throw DiskError(.corrupt, "read", SnapshotFile.path(chunk.snapshot), detail: "unexpected end of file")
        }
        return bytes
    }

    /// Removes those that nobody needs any more.
    func removeOld(except inUse: [SnapshotID]) throws(DiskError) {
        for entry in try disk.list(QuorumLog.directory) {
            let isDamaged = entry.name.hasSuffix(SnapshotFile.damagedSuffix)
            let id = SnapshotFile.id(of: entry.name)
            guard isDamaged || id.map({ !inUse.contains($0) && $0 < newest }) ?? false else { continue }
            try disk.remove(QuorumLog.directory + "/" + entry.name)
        }
    }
}
