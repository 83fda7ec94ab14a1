import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Ports
package import Replicas
import Vocabulary

/// Stores the time while a broker is its cluster's only node. At the next start, that is the only evidence against a
/// wrong clock.
package final class LastRunTime: LoopService {
    static let intervalMs: Int64 = 300_000
    private static let fileName: String = "last-run-time"

    private let loop: ControlEnvironment
    private let disks: DiskMonitor
    private var nextSave: Instant
    private var isFirstSave: Bool = true

    package init(loop: ControlEnvironment, disks: DiskMonitor) {
        (self.loop, self.disks) = (loop, disks)
        nextSave = loop.now.adding(milliseconds: Self.intervalMs)
    }

    /// Blocks. Nil if the file is missing or corrupt.
    static func read(of broker: Broker) -> Timestamp? {
        guard let bytes = try? broker.disks[0].disk.readWhole(fileName),
            let time = ChecksummedFile.decode(bytes, { try $0.zigzag64() }), time.magnitude < 1 << 55
        else { return nil }
        return Timestamp(milliseconds: time)
    }

    /// Needs no timer, because the loop's maintenance wakes it often enough.
    package func advance() {
        let now: Moment = loop.turn.now
        // A time in doubt is not stored at once, so that a quick restart does not confirm it.
        guard now.instant >= nextSave || isFirstSave && now.deletionTime == now.timestamp else { return }
        (isFirstSave, nextSave) = (false, now.instant.adding(milliseconds: Self.intervalMs))
        guard now.expiryTime > 0, loop.image.metadataVersion >= .storedProgress,
            loop.image.nodesByID.count == 1
        else { return }
        let (disk, bytes) = (
            loop.broker.disks[0], ChecksummedFile.encode { $0.put(zigzag: now.expiryTime.milliseconds) }
        )
        // Durably, because a power loss is when a clock tends to go wrong.
        loop.work.run(in: .maintenance(disk)) {
            Result { () throws(DiskError) in try disk.disk.replaceWhole(Self.fileName, bytes, directory: "") }
        } completion: { [unowned self] outcome in
            if case .failure(let error) = outcome, !error.isResourceShortage { disks.failed(disk, error) }
        }
    }
}
