import Client
import Messages
import Vocabulary

/// `cluster restore --verify`: has a broker read every object of a restore point.
///
/// It writes no lease. So if the cluster replaces its newest point meanwhile, it continues in the next one.
package struct PointVerification {
    package private(set) var point: RestorePoints.Point
    package private(set) var byteCount: Int64 = 0
    package private(set) var partitionCount: Int = 0
    package private(set) var damage: [(partition: String, reason: String)] = []
    private let points: RestorePoints
    private let time: Int64?

    package init(_ points: RestorePoints, at time: Int64?) throws {
        (self.points, self.time, point) = (points, time, try points.find(at: time))
    }

    /// - Parameter progress: receives the bytes so far.
    package mutating func run(progress: (Int64) -> Void) throws {
        for topic in point.topics {
            for (index, partition) in topic.partitions.enumerated() where partition.remoteBytes > 0 {
                try verify(Int32(index), of: topic, progress: progress)
                partitionCount += 1
            }
        }
    }

    private mutating func verify(_ index: Int32, of topic: RestorePoints.Topic, progress: (Int64) -> Void)
        throws
    {
        var offset: Int64 = 0
        while offset >= 0 {
            let page: ReadRestorePointResponse
            do {
                page = try points.read(point) {
                    ($0.topicId, $0.partition, $0.offset, $0.verifyOnly) = (
                        topic.topicId, index, offset, true
                    )
                }
            } catch ClientError.broker(.resourceNotFound, let message) {
                guard try movesOn() else { throw ClientError.broker(.resourceNotFound, message) }
                continue
            }
            if !page.damage.isEmpty, try movesOn() { continue }
            damage += page.damage.map { ("\(topic.name)-\(index)", $0) }
            (offset, byteCount) = (page.nextOffset, byteCount + page.byteCount)
            progress(byteCount)
        }
    }

    /// - Returns: whether the point has been replaced.
    private mutating func movesOn() throws -> Bool {
        let (old, current) = (point, try points.find(at: time))
        guard current.name != old.name,
            try !points.list().contains(where: { $0.name == old.name && !$0.isExpired })
        else { return false }
        guard time == nil else { throw BackupError("the restore point has expired during the verification") }
        point = current
        return true
    }
}
