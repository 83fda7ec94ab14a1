import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Messages
import Records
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
            // What its members read counts, too: a group that has committed nothing yet may never get to it.
            let lags = try groups.map { ($0, try session.lag(of: try session.committed($0), topics: try session.describe($0)?.topicsRead ?? [])) }
            let idle = names.isEmpty ? [] : lags.filter(\.1.isEmpty).map(\.0)
            for name in idle { try session.refuseShareGroup(name, instead: "describe") }
            let known = Set(idle.isEmpty ? [] : try session.list().map(\.id.exact))
            if let unknown = idle.first(where: { !known.contains($0.exact) }) {
                throw Failure.failed(groupProblem(unknown, .groupIdNotFound, nil))
            }
            if watch, !json { clearScreen() }
            show(lags)
            // Each refresh of a table clears the screen.
            if isFirst || !json { for (group, lags) in lags { PartitionLag.warnOfDeletedRecords(lags, group: group) } }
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

    static func warnOfDeletedRecords(_ lags: [PartitionLag], group: String) {
        for lag in lags {
            guard let committed = lag.committed, let start = lag.start, committed < start else { continue }
            complain("warning: \(lag.place): offsets \(committed) to \(start - 1) were deleted before group \(group) committed them")
        }
    }

    func asJSON(_ group: String) -> JSON {
        .object([
            ("group", .string(group)), ("topic", .string(place.topic)), ("partition", .int(Int64(place.partition))), ("committed", committed.map(JSON.int) ?? .null),
            ("end", end.map(JSON.int) ?? .null), ("lag", records.map(JSON.int) ?? .null), ("ageMs", age.map(JSON.int) ?? .null),
        ])
    }
}

extension GroupSession {
    /// Of all partitions of the topics: one without a commit may be the one that nobody reads.
    /// - Parameter topics: besides those with commits.
    func lag(of committed: [TopicPartition: Int64], topics: Set<ExactText> = []) throws -> [PartitionLag] {
        let topics = topics.union(committed.keys.map(\.topic.exact))
        if topics.isEmpty { return [] }
        let view = try session.refresh(topics: topics.sorted().map(\.text))
        let there = topics.flatMap { view.partitions(of: $0.text) }
        let places = Set(there).union(committed.keys).sorted()
        let ends = try OffsetLookup(session).offsets(at: -1, places).compactMapValues { try? $0.get() }
        let starts = try OffsetLookup(session).offsets(at: -2, places).compactMapValues { try? $0.get() }
        let unread = committed.merging(starts) { max($0, $1) }.filter { place, offset in ends[place].map { $0 > offset } ?? false }
        let times = try times(of: unread)
        return places.map { PartitionLag(place: $0, committed: committed[$0], start: starts[$0], end: ends[$0], nextRecord: times[$0]) }
    }

    private func byLeader(_ places: some Sequence<TopicPartition>) throws -> [BrokerID: [TopicPartition]] {
        let view = try session.refresh(topics: Set(places.map(\.topic)).sorted())
        return Dictionary(grouping: places) { view[$0]?.leader ?? .none }.filter { $0.key != .none }.mapValues { $0.sorted() }
    }

    /// When the records at these offsets, or the next ones there are, were written.
    private func times(of offsets: [TopicPartition: Int64]) throws -> [TopicPartition: Timestamp] {
        if offsets.isEmpty { return [:] }
        var found: [TopicPartition: Timestamp] = [:]
        for (leader, places) in try byLeader(offsets.keys).sorted(by: { $0.key < $1.key }) {
            var open = places
            // An answer holds one batch at least; where batches are large it takes several.
            while !open.isEmpty {
                let request = AdminRequests.fetch(Dictionary(uniqueKeysWithValues: open.map { ($0, offsets[$0]!) }), partitionBytesMax: 16 << 10)
                guard let response = session.callIfReachable(request, to: .broker(leader), versionMax: 11) else { break }
                let before = found.count
                for topic in response.responses {
                    for part in topic.partitions {
                        let place = TopicPartition(topic: topic.topic, partition: part.partitionIndex)
                        if let offset = offsets[place], let time = Self.time(of: offset, in: part.records ?? [], end: part.highWatermark) { found[place] = time }
                    }
                }
                if found.count == before { break }
                open.removeAll { found[$0] != nil }
            }
        }
        return found
    }

    private static func time(of offset: Int64, in records: [UInt8], end: Int64) -> Timestamp? {
        var time: Timestamp?
        let place = TopicPartition(topic: "", partition: 0)
        guard let header = try? BatchHeader(records.span.bytes, at: 0), header.sizeInBytes <= records.count else { return nil }
        // A transaction's marker, or what compaction has left, is nothing that the group has yet to read.
        if header.isControl || header.recordCount == 0, header.nextOffset >= end || header.maxTimestamp <= 0 { return nil }
        let first = FetchedChunk(place: place, bytes: Array(records[..<header.sizeInBytes]), from: Offset(offset), before: nil, highWatermark: 0)
        try? first.forEachRecord { record, _ throws(RecordError) in
            time = record.timestamp
            return false
        }
        return time ?? Timestamp(milliseconds: header.maxTimestamp)
    }
}
