import ArgumentParser
import Client
import ClientRuntime
import Vocabulary

struct GroupReset: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reset", abstract: "Reset the offsets of an inactive group.",
        discussion: """
            --to accepts 'earliest', 'latest', an offset, a UTC time ('time:2026-01-01T12:00'), a Unix time \
            in milliseconds ('time:1767268800000') or an age ('ago:90m'). An offset outside the log is moved \
            to the nearest valid one.

            Examples:
              needletail group reset workers --topic orders --to earliest --dry-run
              needletail group reset workers --topic orders --partition 3 --to 1500
              needletail group reset workers --to ago:2h
            """)

    @Argument(help: "The group's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Reset only this topic. May be repeated. (default: all with committed offsets)") var topic: [String] = []
    @Option(name: .shortAndLong, help: "Reset only this partition. May be repeated.") var partition: [Int32] = []
    @Option(help: ArgumentHelp("earliest, latest, an offset, time:TIME or ago:AGE.", valueName: "position")) var to: Place
    @Flag(help: "Print the new offsets without committing them.") var dryRun = false
    @Flag(help: "Print one line of JSON per partition.") var json = false

    enum Place: ExpressibleByArgument {
        case earliest, latest, offset(Int64), time(Int64)

        init?(argument: String) {
            switch argument {
            case "earliest", "beginning": self = .earliest
            case "latest", "end": self = .latest
            default:
                if let time = PastTime(argument: argument) {
                    self = .time(time.milliseconds)
                } else if let offset = Int64(argument), offset >= 0 {
                    self = .offset(offset)
                } else {
                    return nil
                }
            }
        }
    }

    func validate() throws {
        if !partition.isEmpty, topic.count != 1 { throw ValidationError("--partition requires exactly one --topic.") }
    }

    func run() throws {
        let groups = try GroupSession(connection)
        let committed = try groups.committed(name)
        let places = try places(groups, committed)
        if places.isEmpty { throw Failure.failed("group \(name) has no committed offsets; check its name, or specify --topic") }
        let wanted = try targets(groups, places)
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

    private func places(_ groups: GroupSession, _ committed: [TopicPartition: Int64]) throws -> [TopicPartition] {
        if topic.isEmpty { return committed.keys.sorted() }
        let view = try asking { try groups.session.refresh(topics: topic) }
        var places: [TopicPartition] = []
        for name in topic {
            guard let known = view.topics[name], known.error == .none else { throw Failure.failed(topicProblem(name, view.topics[name]?.error ?? .unknownTopicOrPartition, nil)) }
            let all = Array(0..<Int32(known.partitions.count))
            if let bad = partition.first(where: { !all.contains($0) }) { throw Failure.failed("topic \(name) has no partition \(bad); valid partitions are 0 to \(all.count - 1)") }
            places += (partition.isEmpty ? all : Set(partition).sorted()).map { TopicPartition(topic: name, partition: $0) }
        }
        return places
    }

    private func targets(_ groups: GroupSession, _ places: [TopicPartition]) throws -> [TopicPartition: Int64] {
        func ask(_ timestamp: Int64) throws -> [TopicPartition: Int64] {
            try groups.offsets(of: Dictionary(uniqueKeysWithValues: places.map { ($0, timestamp) }))
        }
        let (starts, ends) = (try ask(-2), try ask(-1))
        if let silent = places.first(where: { starts[$0] == nil || ends[$0] == nil }) { throw Failure.failed("\(silent) has no leader, or its leader does not respond; run 'needletail cluster status'") }
        let found: [TopicPartition: Int64]
        switch to {
        case .earliest: found = starts
        case .latest: found = ends
        case .offset(let offset): found = starts.mapValues { _ in offset }
        case .time(let time): found = try ask(time)
        }
        // No record is that young: it goes on with what comes.
        return Dictionary(uniqueKeysWithValues: places.map { ($0, min(max((found[$0] ?? -1) < 0 ? ends[$0]! : found[$0]!, starts[$0]!), ends[$0]!)) })
    }
}
