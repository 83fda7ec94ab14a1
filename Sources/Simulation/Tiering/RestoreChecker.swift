import HashTreeCollections
import Metadata
import RemoteLog
import Vocabulary

/// Compares a restored cluster's partitions with what the original's clients were told.
struct RestoreChecker {
    private let partitions: [(log: RecordLedger, restored: FetchedRange)]
    /// Everything that was acknowledged before this time must be there.
    private let momentMs: Int64

    /// The point says that these lack records.
    private let behind: Set<TopicPartition>

    init(
        _ partitions: [(log: RecordLedger, restored: FetchedRange)], pointMs: Int64,
        behind: Set<TopicPartition> = []
    ) {
        (self.partitions, self.behind) = (partitions, behind)
        momentMs =
            behind.isEmpty ? Self.moment(of: partitions.map { ($0, $1.start) }, pointMs: pointMs) : pointMs
    }

    /// A restore point is one moment. So if it shows a deletion, it holds what was acknowledged before that was
    /// requested: an application deletes its input once its output is safe.
    private static func moment(of starts: [(log: RecordLedger, start: Int64)], pointMs: Int64) -> Int64 {
        let trimsMs = starts.compactMap { log, start in
            log.offsets(from: 0, to: start).last { offset in
                !log.mayBeCompacted(offset)
                    && !log.loss.coversWithoutTrim(offset, ageMs: log.ageMs(at: offset))
            }.flatMap(log.loss.firstTrimMs)
        }
        return max(pointMs, trimsMs.max() ?? pointMs)
    }

    /// Checks the offsets of a point as it is written, since a run restores only one of its many points.
    static func checkOffsets(ofPoint bytes: [UInt8], in cluster: Cluster) throws(Violation) {
        guard let point = try? RestorePoint.decode(bytes, key: "").get() else {
            throw Violation("a restore point can be decoded", "it has \(bytes.count) bytes")
        }
        // While clocks disagree, the controller uses a peer's, which it knows only to within a round trip.
        let leadMs = cluster.pastSkewsMs == 0...0 ? 0 : cluster.pastSkewsMs.upperBound + 1000
        let (image, pointMs) = (point.image, point.time.milliseconds - leadMs)
        let ranges: [(log: RecordLedger, offsets: Range<Int64>)] = (cluster.topics?.logs ?? []).compactMap {
            log in
            guard log.isCertain, log.tieredSinceMs ?? .max < pointMs, let id = image.topicIDs[log.topicName]
            else { return nil }
            let key = TopicIDPartition(topic: id, partition: log.partition)
            let state = image.remote[key] ?? RemoteLogState()
            if point.behind[key] != nil { return nil }
            return (log, state.start.value..<state.requiredEnd.value)
        }
        let momentMs = moment(of: ranges.map { ($0, $1.lowerBound) }, pointMs: pointMs)
        for (log, offsets) in ranges {
            try log.check(logStart: offsets.lowerBound)
            for offset in log.offsets(from: offsets.upperBound, to: log.end)
            where log[offset]?.confirmedAtMs ?? .max < momentMs {
                throw Violation(
                    "a restore has everything before its point",
                    "\(log.id) has \(offsets), and lacks offset \(offset), confirmed at \(log[offset]?.confirmedAtMs ?? -1); the point is of \(pointMs) to \(momentMs)"
                )
            }
        }
    }

    func checkRecords() throws(Violation) {
        var visible: Set<ObjectIdentifier> = []
        for (log, restored) in partitions {
            if !behind.contains(log.id) { try log.check(logStart: restored.start) }
            for (offset, record, isVisible) in restored.records {
                let transaction = try log.place(record, at: offset).transaction
                guard isVisible, let transaction else { continue }
                try transaction.resolve(isCommitted: true, by: "offset \(offset) of \(log.id)")
                visible.insert(ObjectIdentifier(transaction))
            }
        }
        for (log, restored) in partitions { try checkMissing(from: restored, of: log, visible: visible) }
    }

    func check(position: Int64, of committer: PositionCommitter) throws(Violation) {
        let end = partitions.first { $0.log === committer.log }?.restored.end ?? 0
        guard position <= end else {
            throw Violation("no group is ahead of its data", "it is at \(position) of \(end)")
        }
        guard
            behind.contains(where: { $0.topic == TopicName.consumerOffsets })
                || committer.mayHave(position, sinceMs: momentMs)
        else {
            throw Violation(
                "a restore keeps group positions", "position \(position) is older than the restore point")
        }
    }

    private func checkMissing(
        from restored: FetchedRange, of log: RecordLedger, visible: Set<ObjectIdentifier>
    )
        throws(Violation)
    {
        // A partition that is behind is restored with a gap after its records, or with a later start if it has none.
        let isBehind = behind.contains(log.id)
        let offsets = restored.records.filter(\.isVisible).map(\.offset)
        let (found, ids) = (Set(offsets), Set(restored.records.filter(\.isVisible).map(\.record.id)))
        for entry in log.entries {
            guard let offset = entry.offset,
                offset >= restored.start || isBehind && !log.mayBeRemoved(at: offset),
                !found.contains(offset),
                !ids.contains(entry.record.id),
                offset >= restored.end || !log.mayBeCompacted(offset, before: restored.end)
            else { continue }
            let details = "\(log.id) lacks offset \(offset), and ends at \(restored.end)"
            if let transaction = entry.transaction, visible.contains(ObjectIdentifier(transaction)) {
                throw Violation("no transaction is half visible", details)
            }
            if entry.confirmedAtMs < momentMs && !isBehind
                || entry.transaction == nil && offset < offsets.last ?? 0
            {
                throw Violation(
                    "a restore has everything before its point",
                    "\(details); it was acknowledged \(momentMs - entry.confirmedAtMs) ms before the point")
            }
        }
    }
}
