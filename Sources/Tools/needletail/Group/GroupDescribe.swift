import Admin
import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

struct GroupDescribe: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "describe", abstract: "Show a group's members, assignments and lag.",
        discussion: """
            --history shows the cause of each rebalance, such as a member that joined, left, timed out or \
            changed its subscription. The group coordinator keeps the last ten.

            Examples:
              needletail group describe workers
              needletail group describe workers --history
            """)

    @Argument(help: "Names of the groups.") var names: [String]
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Show recent rebalances and their causes.") var history = false
    @Flag(help: "Print one line of JSON per group.") var json = false

    func run() throws {
        let session = try GroupSession(connection)
        var failed = false
        for name in names {
            guard var group = try session.describe(name, history: history) else {
                failed = true
                complain("error: \(try session.shareGroupProblem(name, instead: "describe") ?? groupProblem(name, .groupIdNotFound, nil))")
                continue
            }
            let lags = try session.lags(of: [(try session.committed(name), group.topicsRead)])[0]
            group.removeMissingPartitions(exists: Set(lags.map(\.place)).contains)
            if json { print(asJSON(group, lags)) } else { show(group, lags) }
            PartitionLag.warnOfCommitsOutsideLog(lags, group: name)
        }
        if failed { throw ExitCode.failure }
    }

    private func show(_ group: DescribedGroup, _ lags: [PartitionLag]) {
        let how = [group.assignor.isEmpty ? nil : "assignor \(group.assignor)", group.epoch.map { "epoch \($0)" }].compactMap { $0 }
        print("\(group.name)  \(group.type)  \(group.state)  \(count(group.members.count, "member"))" + how.map { "  \($0)" }.joined())
        if let problem = group.problem { print("  problem: \(problem)") }
        let owners = Dictionary(group.members.flatMap { member in member.partitions.map { ($0, member) } }) { first, _ in first }
        let known = Dictionary(uniqueKeysWithValues: lags.map { ($0.place, $0) })
        let places = Set(owners.keys).union(known.keys).sorted()
        if !places.isEmpty {
            var rows = [["topic", "partition", "committed", "end", "lag", "age", "member"]]
            rows += places.map { place in
                [place.topic, "\(place.partition)"] + (known[place]?.cells ?? ["-", "-", "-", "-"]) + [owners[place].map { $0.instance ?? $0.id } ?? "-"]
            }
            printTable(rows, indent: 2)
        }
        let threads = group.members.compactMap { member in
            member.streams.map { [member.id, $0.process, $0.endpoint ?? "-"] + [$0.active, $0.standby].map { $0.isEmpty ? "-" : $0.joined(separator: ",") } }
        }
        if !threads.isEmpty { printTable([["member", "process", "endpoint", "active tasks", "standby tasks"]] + threads, indent: 2) }
        let idle = group.members.filter(\.partitions.isEmpty)
        if !idle.isEmpty { print("  without partitions: \(idle.map { $0.instance ?? $0.id }.joined(separator: ", "))") }
        if history {
            print("  rebalances:")
            for rebalance in group.rebalances.reversed() {
                print("    \(ageText(max(0, wallClock().milliseconds - rebalance.time))) ago, epoch \(rebalance.epoch): \(rebalance.cause)")
            }
            if group.rebalances.isEmpty { print("    none recorded by the current coordinator") }
        }
    }

    private func asJSON(_ group: DescribedGroup, _ lags: [PartitionLag]) -> JSON {
        .object([
            ("group", .string(group.name)), ("type", .string(group.type)), ("state", .string(group.state)), ("assignor", .string(group.assignor)),
            ("epoch", group.epoch.map { .int(Int64($0)) } ?? .null), ("problem", group.problem.map(JSON.string) ?? .null),
            ("members", .array(group.members.map { member in
                .object([
                    ("member", .string(member.id)), ("instance", member.instance.map(JSON.string) ?? .null), ("client", .string(member.client)),
                    ("host", .string(member.host)), ("streams", member.streams?.json ?? .null),
                    ("partitions", .array(member.partitions.map { .object([("topic", .string($0.topic)), ("partition", .int(Int64($0.partition)))]) })),
                ])
            })),
            ("lags", .array(lags.map { $0.asJSON(group.name) })),
            ("rebalances", .array(group.rebalances.map { .object([("epoch", .int(Int64($0.epoch))), ("time", .int($0.time)), ("cause", .string($0.cause))]) })),
        ])
    }
}
