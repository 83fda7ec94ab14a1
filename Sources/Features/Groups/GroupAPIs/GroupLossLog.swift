import BrokerRuntime
import Groups
import Requests
import Vocabulary

/// Logs what makes a consumer group skip or repeat records: the deletion of records that it has not committed, and
/// the expiry of its offsets. Clients reset their position in both cases, usually without telling the application.
struct GroupLossLog {
    private struct Commit: Hashable {
        let group: ExactText
        let partition: TopicPartition
        let offset: Offset?

        init(_ position: GroupPosition) {
            (group, partition, offset) = (position.group.exact, position.partition, position.committed)
        }
    }

    /// Commits below their log's start that were logged. An abandoned group is thus logged once, not after each deletion.
    private var reported: Set<Commit> = []
    private var expired: [GroupPosition] = []
    private var omittedCount: Int = 0

    /// Per round and kind of line.
    private static let linesMax: Int = 100
    private static let partitionsPerLineMax: Int = 100

    mutating func addExpired(_ positions: [GroupPosition]) {
        if positions.isEmpty { return }
        let kept = positions.prefix(MetricsPage.seriesMax - expired.count)
        expired += kept
        omittedCount += positions.count - kept.count
    }

    mutating func takeExpired() -> [GroupPosition] {
        defer { expired = [] }
        return expired
    }

    /// A partition without bounds counts as lagging.
    mutating func reportExpired(
        _ positions: [GroupPosition], bounds: [TopicPartition: LagReader.Bounds], _ loop: LoopEnvironment
    ) {
        var (lagging, caughtUp): ([[GroupPosition]], [[GroupPosition]]) = ([], [])
        func lag(_ position: GroupPosition) -> Int64? {
            bounds[position.partition].map { max(0, $0.end - (position.committed ?? $0.start)) }
        }
        for run in Self.byGroupAndTopic(positions) {
            if run.allSatisfy({ lag($0) == 0 }) { caughtUp.append(run) } else { lagging.append(run) }
        }
        for run in lagging.prefix(Self.linesMax) {
            let lags = run.compactMap(lag)
            loop.turn.log(
                .warning,
                "Offsets of a lagging group expired; it will restart at auto.offset.reset. See offsets.retention.minutes.",
                Self.fields(run) + [("lag", lags.count == run.count ? "\(lags.reduce(0, &+))" : "unknown")])
        }
        for run in caughtUp.prefix(Self.linesMax) {
            loop.turn.log(.info, "Offsets of a group without lag expired.", Self.fields(run))
        }
        omittedCount += lagging.dropFirst(Self.linesMax).reduce(0) { $0 + $1.count }
        if omittedCount > 0 {
            loop.turn.log(
                .warning, "More offsets expired than can be logged.", [("offsets", "\(omittedCount)")])
            omittedCount = 0
        }
    }

    static func reportEvicted(_ positions: [GroupPosition], _ loop: LoopEnvironment) {
        let runs: [[GroupPosition]] = byGroupAndTopic(positions)
        for run in runs.prefix(linesMax) {
            loop.turn.log(
                .warning,
                "Memory for committed offsets is low; removed those of an abandoned group. It will restart at auto.offset.reset.",
                fields(run) + [("setting", "offsets.memory.max.bytes")])
        }
        guard case let count = runs.dropFirst(linesMax).joined().count, count > 0 else { return }
        loop.turn.log(.warning, "More offsets were removed than can be logged.", [("offsets", "\(count)")])
    }

    /// Groups beyond the limit of lines are logged in later rounds.
    mutating func reportDeletedRecords(
        _ positions: [GroupPosition], bounds: [TopicPartition: LagReader.Bounds], _ loop: LoopEnvironment
    ) {
        func deleted(_ position: GroupPosition) -> Int64 {
            guard let committed = position.committed, let known = bounds[position.partition] else { return 0 }
            return max(0, known.start - committed)
        }
        let overtaken = positions.filter { deleted($0) > 0 }
        reported.formIntersection(overtaken.map(Commit.init))
        let unreported = overtaken.filter { !reported.contains(Commit($0)) }
        for run in Self.byGroupAndTopic(unreported).prefix(Self.linesMax) {
            reported.formUnion(run.map(Commit.init))
            loop.turn.log(
                .warning,
                "Retention or DeleteRecords removed records that a consumer group had not committed.",
                Self.fields(run) + [("records", "\(run.map(deleted).reduce(0, &+))")])
        }
    }

    /// - Parameter positions: those of one group and topic are adjacent.
    private static func byGroupAndTopic(_ positions: [GroupPosition]) -> [[GroupPosition]] {
        var runs: [[GroupPosition]] = []
        for position in positions {
            if let last = runs.last?.last, last.group.exact == position.group.exact,
                last.partition.topic == position.partition.topic
            {
                runs[runs.count - 1].append(position)
            } else {
                runs.append([position])
            }
        }
        return runs
    }

    /// Lists PARTITION:OFFSET, from which an operator can restore the group's position.
    private static func fields(_ run: [GroupPosition]) -> [(key: String, value: String)] {
        var offsets = run.prefix(partitionsPerLineMax).map {
            "\($0.partition.partition):\($0.committed?.value ?? -1)"
        }
        if run.count > partitionsPerLineMax { offsets.append("...") }
        return [
            ("group", run[0].group), ("topic", run[0].partition.topic),
            ("committed", offsets.joined(separator: ",")),
        ]
    }
}
