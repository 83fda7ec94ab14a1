import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Vocabulary

/// How far a group is behind in one partition.
struct PartitionLag {
    let place: TopicPartition
    /// Nil: nothing yet, so that all there is may still be to be read.
    let committed: Int64?
    let start: Int64?
    let end: Int64?
    /// When the next record that it has not read was written.
    let nextRecord: Timestamp?

    var records: Int64? { end.map { OffsetOperations.lag(committed: committed, start: start ?? 0, end: $0) } }
    var age: Int64? { nextRecord.map { max(0, wallClock().milliseconds - max(0, $0.milliseconds)) } }
}

struct GroupLag: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lag", abstract: "Show consumer lag in records and in time.",
        discussion: """
            AGE is the age of the next record that the group has to consume.

            Examples:
              needletail group lag
              needletail group lag workers --watch
              needletail group lag --json
            """)

    @Argument(help: "Names of the groups. (default: all)") var names: [String] = []
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Show one row per partition.") var partitions = false
    @Flag(help: "Refresh every second until interrupted.") var watch = false
    @Flag(help: "Print one line of JSON per partition.") var json = false

    func run() throws {
        let session = try GroupSession(connection)
        var isFirst = true
        while true {
            let groups = names.isEmpty ? try session.list().filter { $0.type != "share" }.map(\.id) : names
            let (committed, described) = (try session.operations.committed(groups), try session.operations.describe(groups))
            // What its members read counts, too: a group that has committed nothing yet may never get to it.
            let positions: [GroupSession.Position] = try groups.map {
                (try session.value(of: $0, in: committed) ?? [:], try session.value(of: $0, in: described)?.topicsRead ?? [])
            }
            let lags = Array(zip(groups, try session.lags(of: positions)))
            let idle = names.isEmpty ? [] : lags.filter(\.1.isEmpty).map(\.0)
            for name in idle { try session.refuseShareGroup(name, instead: "describe") }
            let known = Set(idle.isEmpty ? [] : try session.list().map(\.id.exact))
            if let unknown = idle.first(where: { !known.contains($0.exact) }) {
                throw Failure.failed(groupProblem(unknown, .groupIdNotFound, nil))
            }
            if watch, !json { clearScreen() }
            show(lags)
            // Each refresh of a table clears the screen.
            if isFirst || !json { for (group, lags) in lags { PartitionLag.warnOfCommitsOutsideLog(lags, group: group) } }
            isFirst = false
            guard watch else { return }
            fflush(nil)
            usleep(1_000_000)
        }
    }

    private func show(_ groups: [(String, [PartitionLag])]) {
        if json {
            for (group, lags) in groups { for lag in lags { print(lag.asJSON(group)) } }
            return
        }
        var rows = [partitions ? ["group", "topic", "partition", "committed", "end", "lag", "age"] : ["group", "topic", "lag", "age"]]
        for (group, lags) in groups {
            if partitions {
                for lag in lags { rows.append([group, lag.place.topic, "\(lag.place.partition)"] + lag.cells) }
                continue
            }
            for (topic, lags) in Dictionary(grouping: lags, by: \.place.topic).sorted(by: { $0.key < $1.key }) {
                let known = lags.compactMap(\.records)
                let total = known.reduce(Int64(0)) { $0 + $1 }
                rows.append([group, topic, known.isEmpty ? "-" : "\(total)", ageText(lags.compactMap(\.age).max())])
            }
        }
        if rows.count == 1 { return complain("no assigned partitions or committed offsets found") }
        printTable(rows)
    }
}

extension PartitionLag {
    /// Committed, end, lag, age.
    var cells: [String] { [committed.map(String.init) ?? "-", end.map(String.init) ?? "-", records.map(String.init) ?? "-", ageText(age)] }

    static func warnOfCommitsOutsideLog(_ lags: [PartitionLag], group: String) {
        for lag in lags {
            guard let committed = lag.committed, let start = lag.start, let end = lag.end else { continue }
            if committed < start {
                complain("warning: \(lag.place): offsets \(committed) to \(start - 1) were deleted before group \(group) committed them")
            } else if committed > end {
                complain("warning: \(lag.place): group \(group) has committed offset \(committed), but the log ends at \(end)")
            }
        }
    }

    func asJSON(_ group: String) -> JSON {
        .object([
            ("group", .string(group)), ("topic", .string(place.topic)), ("partition", .int(Int64(place.partition))), ("committed", committed.map(JSON.int) ?? .null),
            ("end", end.map(JSON.int) ?? .null), ("lag", records.map(JSON.int) ?? .null), ("ageMs", age.map(JSON.int) ?? .null),
        ])
    }
}
