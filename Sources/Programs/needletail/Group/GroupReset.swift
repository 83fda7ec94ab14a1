import ArgumentParser
import Client
import ClientRuntime
import Vocabulary

struct GroupReset: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reset", abstract: "Reset the offsets of an inactive group.",
        discussion: """
            --to accepts 'earliest', 'latest', an offset, an ISO 8601 time (UTC unless it has an offset), a Unix \
            time in milliseconds ('time:1767268800000') or an age ('ago:90m'). An offset outside the log is \
            moved to the nearest valid one. Partitions without a committed offset are reset too.

            Examples:
              needletail group reset workers --topic orders --to earliest --dry-run
              needletail group reset workers --topic orders --partition 3 --to 1500
              needletail group reset workers --to ago:2h
              needletail group reset workers --to 2026-01-01T12:00+01:00
            """)

    @Argument(help: "The group's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Reset only this topic. May be repeated. (default: every topic with a committed offset)") var topic: [String] = []
    @Option(name: .shortAndLong, help: "Reset only this partition. May be repeated.") var partition: [Int32] = []
    @Option(help: ArgumentHelp("earliest, latest, an offset, a time or ago:AGE.", valueName: "position"), transform: LogPosition.init(argument:)) var to: LogPosition
    @Flag(help: "Print the new offsets without committing them.") var dryRun = false
    @Flag(help: "Print one line of JSON per partition.") var json = false

    func validate() throws {
        if !partition.isEmpty, topic.count != 1 { throw ValidationError("--partition requires exactly one --topic.") }
    }

    func run() throws {
        let groups = try GroupSession(connection)
        let committed = try groups.committed(name)
        if committed.isEmpty { try groups.refuseShareGroup(name, instead: "reset") }
        let lookup = OffsetLookup(groups.session)
        let places = try lookup.partitions(of: topic.isEmpty ? try topics(with: committed, groups.session) : topic, numbers: partition)
        if places.isEmpty { throw Failure.failed("group \(name) has no committed offsets; check its name, or specify --topic") }
        let wanted = Dictionary(uniqueKeysWithValues: try lookup.locate(to, in: places).map { ($0.place, min(max($0.offset, $0.start), $0.end)) })
        if !dryRun {
            for (place, error) in try groups.commit(wanted, for: name) where error != .none {
                let isInUse = error == .unknownMemberId || error == .illegalGeneration
                throw Failure.failed(isInUse ? groupProblem(name, .nonEmptyGroup, nil) : "\(place): \(brokerProblem(error, nil))")
            }
        }
        if json {
            for place in wanted.keys.sorted() {
                print(
                    JSON.object([
                        ("group", .string(name)), ("topic", .string(place.topic)), ("partition", .int(Int64(place.partition))),
                        ("from", committed[place].map(JSON.int) ?? .null), ("to", .int(wanted[place]!)), ("done", .bool(!dryRun)),
                    ]))
            }
        } else {
            printTable(
                [["topic", "partition", "from", "to"]]
                    + wanted.keys.sorted().map { [$0.topic, "\($0.partition)", committed[$0].map(String.init) ?? "-", "\(wanted[$0]!)"] })
            if dryRun { complain("dry run; nothing was changed") }
        }
    }

    /// The offsets of a deleted topic may outlive it for a while.
    private func topics(with committed: [TopicPartition: Int64], _ session: AdminSession) throws -> [String] {
        let names = Set(committed.keys.map(\.topic)).sorted()
        let view = try asking { try session.refresh(topics: names) }
        return names.filter { view.topics[$0]?.error != .unknownTopicOrPartition }
    }
}
