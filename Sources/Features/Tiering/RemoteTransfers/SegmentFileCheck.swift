import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
package import Partitions
import Records
import RemoteLog
import RemoteReads
package import Replicas
import Vocabulary

/// Checks that a replica has all that the bucket has, before `topic disable-tiering` gives up the other copy.
package final class SegmentFileCheck {
    private enum Finding: Equatable { case intact, missingFile, onlyInBucket(Offset) }

    /// Looks once through the uploaded part of a log for gaps in which the bucket has records.
    private final class GapScan {
        let reader: LogReader
        private var checkedEnd: Offset = 0

        init(_ reader: LogReader) { self.reader = reader }

        func run(_ remote: RemoteReader, _ objects: RemoteObjects) throws(RemoteError) -> Finding {
            let from = max(checkedEnd, reader.startOffset)
            guard from < remote.bound else { return .intact }
            guard from < reader.endOffset else { throw .local(.stale) }
            let (gaps, end): ([Range<Offset>], Offset)
            do { (gaps, end) = try reader.gaps(from: from, maxBytes: 1 << 20) } catch {
                if case .corrupted = error { return .onlyInBucket(from) }
                throw .local(error)
            }
            for gap in gaps {
                var next = gap.lowerBound
                while next < min(gap.upperBound, remote.bound) {
                    let bytes = try remote.batches(from: next, maxBytes: 1).bytes
                    guard let header = try? BatchHeader(bytes.span.bytes),
                        header.baseOffset < gap.upperBound.value
                    else { break }
                    if header.recordCount > 0 { return .onlyInBucket(next) }
                    next = max(next + 1, Offset(header.nextOffset))
                }
            }
            checkedEnd = end
            objects.unpinAll()
            throw .pending
        }
    }

    private let loop: ControlEnvironment
    private let storage: StorageVerifier
    /// The replicas that were complete when the storage epoch was last asked to advance.
    private var complete: Set<TopicIDPartition> = []
    private var findings: [TopicIDPartition: Finding] = [:]
    private var scans: [TopicIDPartition: GapScan] = [:]
    private var running: Set<TopicIDPartition> = []
    package private(set) var problem: String?

    package init(loop: ControlEnvironment, storage: StorageVerifier) {
        (self.loop, self.storage) = (loop, storage)
    }

    /// A replica with nothing left to download passes only once a rollback to its shorter log would be noticed.
    package func hasPassed(_ partition: Partition) -> Bool {
        guard applies(to: partition) else { return true }
        let isIntact = findings[partition.key] == .intact
        guard isIntact, partition.tier.evictedCount == 0, !isSole(partition) else {
            complete.remove(partition.key)
            return isIntact
        }
        if complete.insert(partition.key).inserted { storage.outdateSnapshots() }
        return storage.areSnapshotsOutdated
    }

    private func applies(to partition: Partition) -> Bool {
        guard let manifest = partition.tier.log?.manifest else { return false }
        // A follower can have a gap that its leader has filled from the bucket.
        return isSole(partition) || !manifest.isBackup
    }

    private func isSole(_ partition: Partition) -> Bool {
        loop.image.partitions[partition.key]?.hasSoleCopy(on: loop.nodeID) == true
    }

    /// - Parameter partitions: all whose topic has `remote.storage.download`.
    package func check(_ partitions: [Partition]) {
        let keys = Set(partitions.map(\.key))
        (findings, problem) = (findings.filter { keys.contains($0.key) }, nil)
        scans = scans.filter { keys.contains($0.key) }
        complete.formIntersection(keys)
        for partition in partitions where applies(to: partition) {
            switch findings[partition.key] {
            case .missingFile:
                problem =
                    "\(partition.id): a segment file is missing; see 'Recover a sole replica' in the manual"
            case .onlyInBucket(let offset):
                problem =
                    "\(partition.id): only the bucket has offset \(offset) intact; see 'Recover a sole replica' in the manual"
            case .intact, nil: break
            }
            guard let reader = partition.reader, let manifest = partition.tier.log?.manifest,
                running.insert(partition.key).inserted
            else { continue }
            let scan = scans[partition.key].flatMap { $0.reader === reader ? $0 : nil } ?? GapScan(reader)
            scans[partition.key] = scan
            let isSole = isSole(partition)
            loop.remote.run(in: .maintenance(partition.disk)) { objects throws(RemoteError) in
                try Self.examine(partition, manifest, isSole: isSole, scan, objects)
            } completion: { [unowned self] (result: Result<Finding?, RemoteError>) in
                running.remove(partition.key)
                findings[partition.key] = try? result.get()
                if case .onlyInBucket(let offset) = findings[partition.key] {
                    loop.post(.control(ReplicaFault.suspected(partition, from: offset)))
                }
            }
        }
    }

    private static func examine(
        _ partition: Partition, _ manifest: RemoteLogState.Manifest, isSole: Bool, _ scan: GapScan,
        _ objects: RemoteObjects
    ) throws(RemoteError) -> Finding? {
        // Compaction leaves gaps, and recovery accepts no other gap in a log that has a backup.
        var found: Finding? = .intact
        if !manifest.isBackup {
            let remote = RemoteReader(RemoteIndex(partition.key, manifest, objects), bound: manifest.end)
            do { found = try scan.run(remote, objects) } catch {
                // A shortened file is named below.
                guard case .local = error else { throw error }
                found = nil
            }
        }
        guard isSole else { return found }
        guard let lacksFile = try? partition.tier.lacksSegmentFile() else { return nil }
        if lacksFile { return .missingFile }
        if let offset = try RemoteError.wrapping(scan.reader.corruptOffsetInTail), offset < manifest.end {
            return .onlyInBucket(offset)
        }
        return found
    }
}
