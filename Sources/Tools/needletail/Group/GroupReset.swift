import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

struct GroupReset: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reset", abstract: "Reset the offsets of an inactive group.",
        discussion: """
            --to accepts 'earliest', 'latest', an offset, an ISO 8601 time (UTC unless it has an offset), a Unix \
            time in milliseconds ('time:1767268800000') or an age ('ago:90m'). An offset outside the log is \
            moved to the nearest valid one. Partitions without a committed offset are reset too.

            --export and --from-file use the CSV format of kafka-consumer-groups.sh. After a reset, standard \
            error has the command that undoes it.

            Examples:
              needletail group reset workers --topic orders --to earliest --dry-run
              needletail group reset workers --topic orders --partition 3 --to 1500
              needletail group reset workers --to ago:2h
              needletail group reset workers --to 2026-01-01T12:00+01:00
              needletail group reset workers --topic orders --partition 3 --shift-by 1
              needletail group reset workers --export > offsets.csv
              needletail group reset workers --from-file offsets.csv
            """)

    @Argument(help: "The group's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Reset only this topic. May be repeated. (default: every topic with a committed offset)") var topic: [String] = []
    @Option(name: .shortAndLong, help: "Reset only this partition. May be repeated.") var partition: [Int32] = []
    @Option(help: ArgumentHelp("earliest, latest, an offset, a time or ago:AGE.", valueName: "position"), transform: ResetPosition.init(argument:)) var to: ResetPosition?
    @Option(parsing: .unconditional, help: ArgumentHelp("Move the committed offsets by this many; back if negative.", valueName: "n")) var shiftBy: Int64?
    @Option(help: ArgumentHelp("Take the offsets from a CSV file, or from standard input with '-'.", valueName: "file"), completion: .file()) var fromFile: String?
    @Flag(help: "Print the new offsets, or else the committed ones, as CSV. Changes nothing.") var export = false
    @Flag(help: "Print the new offsets without committing them.") var dryRun = false
    @Flag(help: "Print one line of JSON per partition.") var json = false

    func validate() throws {
        if !partition.isEmpty, topic.count != 1 { throw ValidationError("--partition requires exactly one --topic.") }
        let given = [to != nil, shiftBy != nil, fromFile != nil].count { $0 }
        guard given == 1 || given == 0 && export else { throw ValidationError("Specify one of --to, --shift-by and --from-file.") }
        if export, json { throw ValidationError("--export and --json cannot be used together.") }
    }

    func run() throws {
        let imported = try fromFile.map { try OffsetsFile.read($0, group: name) }
        let groups = try GroupSession(connection)
        let committed = try groups.committed(name)
        if committed.isEmpty { try groups.refuseShareGroup(name, instead: "reset") }
        let wanted = try newOffsets(from: committed, imported: imported, groups.session)
        if export { return OffsetsFile.lines(wanted).forEach { print($0) } }
        if !dryRun { try commit(wanted, over: committed, groups) }
        ResetPosition.show(wanted.keys.sorted().map { ($0, committed[$0], wanted[$0]!) }, of: name, dryRun: dryRun, json: json)
        if dryRun, !json { complain("dry run; nothing was changed") }
    }

    private func newOffsets(
        from committed: [TopicPartition: Int64], imported: [TopicPartition: Int64]?, _ session: AdminSession
    ) throws -> [TopicPartition: Int64] {
        let lookup = OffsetLookup(session)
        let named = try imported.map { Set($0.keys.map(\.topic)).sorted() } ?? topics(with: committed, session)
        var places = try lookup.partitions(of: topic.isEmpty ? named : topic, numbers: partition)
        if topic.isEmpty, let missing = imported.flatMap({ Set($0.keys).subtracting(places).min() }) {
            throw Failure.failed("topic \(missing.topic) has no partition \(missing.partition)")
        }
        if case let left = Set((imported ?? [:]).keys).subtracting(places), !left.isEmpty {
            complain("warning: --topic and --partition leave out these rows of the file: \(abbreviated(left.sorted()))")
        }
        let base = imported ?? committed
        if to == nil { places.removeAll { base[$0] == nil } }
        if places.isEmpty, let fromFile { throw Failure.failed("\(fromFile) has no offsets for these partitions") }
        if places.isEmpty { throw Failure.failed("group \(name) has no committed offsets; check its name, or specify --topic") }
        if to == nil, shiftBy == nil, imported == nil { return Dictionary(uniqueKeysWithValues: places.map { ($0, committed[$0]!) }) }
        let located = try lookup.locate(to?.position ?? .earliest, in: places)
        try to?.check(against: located, shiftOption: "--shift-by")
        var offsets: [TopicPartition: Int64] = [:]
        for log in located {
            let (sum, overflow) = to == nil ? base[log.place]!.addingReportingOverflow(shiftBy ?? 0) : (log.offset, false)
            offsets[log.place] = overflow ? log.end : min(max(sum, log.start), log.end)
            if imported != nil, offsets[log.place] != sum {
                complain("warning: \(log.place) has offsets \(log.start) to \(log.end), so \(sum) becomes \(offsets[log.place]!)")
            }
        }
        return offsets
    }

    private func commit(_ wanted: [TopicPartition: Int64], over committed: [TopicPartition: Int64], _ groups: GroupSession) throws {
        let results = try groups.operations.commit(wanted, for: name)
        // Also when only some partitions were reset.
        let changed = Set(results.filter { $0.1 == .none }.map(\.0))
        let former = committed.filter { changed.contains($0.key) && wanted[$0.key] != $0.value }
        if !former.isEmpty { OffsetsFile.printUndo(former, group: name) }
        if case let added = changed.filter({ committed[$0] == nil }).sorted(), !added.isEmpty, !committed.isEmpty {
            complain("warning: no undo for partitions that had no committed offset: \(abbreviated(added))")
        }
        for (place, error) in results where error != .none {
            throw Failure.failed(error == .nonEmptyGroup ? groupProblem(name, .nonEmptyGroup, nil) : "\(place): \(brokerProblem(error, nil))")
        }
    }

    /// The offsets of a deleted topic may outlive it for a while.
    private func topics(with committed: [TopicPartition: Int64], _ session: AdminSession) throws -> [String] {
        let names = Set(committed.keys.map(\.topic)).sorted()
        let view = try session.refresh(topics: names)
        return names.filter { view.topics[$0]?.error != .unknownTopicOrPartition }
    }
}
