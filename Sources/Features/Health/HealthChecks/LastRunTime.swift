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
    private let file: ProgressFile
    private var nextSave: Instant
    private var isFirstSave: Bool = true

    package init(loop: ControlEnvironment) {
        (self.loop, file) = (loop, ProgressFile(Self.fileName, loop: loop))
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
        if now.expiryTime > 0, loop.image.nodesByID.count == 1 {
            guard file.isLoaded else { return file.load { _ in } }
            file.save { $0.put(zigzag: now.expiryTime.milliseconds) }
        }
        (isFirstSave, nextSave) = (false, now.instant.adding(milliseconds: Self.intervalMs))
    }
}
