import BrokerRuntime
import Groups
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// `needletail queue redrive` commits its position in a dead-letter topic under the queue's name with this suffix.
package let redriveGroupSuffix: String = ".redrive"

/// Measures the lag of one loop's groups, as `needletail group lag` defines it. A round first gets each
/// partition's offsets, and then the time of each group's next record.
final class GroupLagMonitor {
    private struct Reader: Hashable {
        let group: ExactText
        let partition: TopicPartition

        init(_ position: GroupPosition) { (group, partition) = (position.group.exact, position.partition) }
    }

    private let loop: LoopEnvironment
    private let reader: LagReader
    private let published: PerLoop<[GroupLag]>
    /// From earlier rounds. A leader that misses one round does not interrupt the series.
    private var bounds: [TopicPartition: LagReader.Bounds] = [:]
    private var times: [LagReader.Record: Timestamp] = [:]
    /// The end of each partition in which a group has no offset, when that was first seen. The group may have started there.
    private var firstEnds: [Reader: Offset] = [:]
    private var losses: GroupLossLog = GroupLossLog()
    private var isMeasuring: Bool = false
    private var isRoundObsolete: Bool = false

    init(loop: LoopEnvironment, peers: PeerConnections, published: PerLoop<[GroupLag]>) {
        self.published = published
        self.loop = loop
        reader = LagReader(loop: loop, peers: peers)
    }

    /// The next round logs them, once it knows their lag.
    func offsetsExpired(_ positions: [GroupPosition]) { losses.addExpired(positions) }

    func measure(_ machines: [GroupShard]) {
        if machines.isEmpty {
            // The partitions' new leaders report these groups now.
            published.publish([], of: loop.id)
            isRoundObsolete = true
        }
        if isMeasuring { return }
        (isMeasuring, isRoundObsolete) = (true, false)
        var positions: [GroupPosition] = []
        for machine in machines {
            positions += machine.committedPositions(atMost: MetricsPage.seriesMax - positions.count)
        }
        for machine in machines {
            positions += machine.uncommittedPositions(atMost: MetricsPage.seriesMax - positions.count)
        }
        let expired = losses.takeExpired()
        let partitions = Set((positions + expired).map(\.partition))
        // A partition without a leader keeps its last offsets, so that an outage does not lower the lag.
        bounds = bounds.filter { partitions.contains($0.key) && $0.value.topicID == topicID(of: $0.key) }
        reader.bounds(of: partitions.sorted()) { [unowned self, positions] found in
            bounds.merge(found) { $1 }
            firstEnds = positions.filter { $0.committed == nil }.reduce(into: [:]) { ends, position in
                guard let end = bounds[position.partition]?.end else { return }
                ends[Reader(position)] = min(end, firstEnds[Reader(position)] ?? end)
            }
            losses.reportExpired(expired, bounds: found, loop)
            losses.reportDeletedRecords(positions, bounds: bounds, loop)
            readTimes(of: positions.filter { !isRedrivePosition($0) })
        }
    }

    /// No consumer is behind there. `queue_dead_tasks` counts the letters that await a redrive.
    private func isRedrivePosition(_ position: GroupPosition) -> Bool {
        position.group.hasSuffix(redriveGroupSuffix)
            && loop.topology.image.acceptsDeadLetters(topic: position.partition.topic)
    }

    private func topicID(of partition: TopicPartition) -> TopicID? {
        loop.topology.image.topicIDs[partition.topic]
    }

    private func readTimes(of positions: [GroupPosition]) {
        let records = Set(positions.compactMap(nextRecord))
        times = times.filter { records.contains($0.key) }
        reader.times(of: records.filter { times[$0] == nil }.sorted()) { [unowned self] found in
            times.merge(found) { $1 }
            isMeasuring = false
            if isRoundObsolete { return }
            let lags = positions.compactMap(lag)
            published.publish(lags, of: loop.id)
            recordHistory(lags, of: positions)
        }
    }

    /// Leaves out a group whose sum would lack partitions.
    private func recordHistory(_ lags: [GroupLag], of positions: [GroupPosition]) {
        var backlogs: [ExactText: BacklogHistory.Backlog] = [:]
        for lag in lags {
            backlogs[lag.group.exact, default: .init()].add(
                waiting: lag.records, oldest: lag.nextRecord?.milliseconds, now: loop.turn.now.timestamp)
        }
        for position in positions where bounds[position.partition] == nil {
            backlogs[position.group.exact] = nil
        }
        if positions.count >= MetricsPage.seriesMax, let last = positions.last {
            backlogs[last.group.exact] = nil
        }
        loop.broker.metrics.backlogs.record(backlogs, at: loop.now)
    }

    /// Nil if the group has read everything. Retention may have deleted the record at its committed offset.
    private func nextRecord(_ position: GroupPosition) -> LagReader.Record? {
        guard let known = bounds[position.partition] else { return nil }
        let offset = max(position.committed ?? firstEnds[Reader(position)] ?? known.end, known.start)
        guard offset < known.end else { return nil }
        return LagReader.Record(partition: position.partition, topicID: known.topicID, offset: offset)
    }

    /// Nil if the partition's offsets are unknown: a lag of 0 would look healthy.
    private func lag(_ position: GroupPosition) -> GroupLag? {
        guard let known = bounds[position.partition] else { return nil }
        return GroupLag(
            group: position.group, topic: position.partition.topic, partition: position.partition.partition,
            committed: position.committed,
            records: max(0, known.end - max(position.committed ?? 0, known.start)),
            nextRecord: nextRecord(position).flatMap { times[$0] })
    }
}
