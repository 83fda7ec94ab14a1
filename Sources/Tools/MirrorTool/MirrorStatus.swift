import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import MirrorCopy
import Vocabulary

struct MirrorStatus: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "status", abstract: "Show the state and the lag of mirrored topics.",
        discussion: """
            LAG is the number of offsets that the source has and this cluster does not. It needs --from. In a \
            promoted topic, these are records that the source got after the promotion, and each partition that \
            has any is reported as an error.

            Examples:
              needletail mirror status
              needletail mirror status --from kafka:9092 --partitions
            """)

    @Argument(help: ArgumentHelp("The topics to show. (default: all)", valueName: "regex")) var topics:
        [String] = []
    @OptionGroup var source: SourceOptions
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Show one row per partition.") var partitions: Bool = false
    @Flag(help: "Print one line of JSON per row.") var json: Bool = false

    @Flag(
        help:
            "Exit 1 if a topic is refused, stopped or incomplete, or the source got records after its promotion."
    )
    var check: Bool = false

    func validate() throws {
        _ = try NameFilter(included: topics, excluded: [])
        if check, !source.isGiven { throw ValidationError("--check needs --from HOST:PORT.") }
    }

    func run() throws {
        try runMirrorCommand {
            let link = MirrorLink(
                on: try SocketMirrorHost(source: source, target: connection),
                timeoutMs: connection.requestTimeout)
            try link.connect()
            let report = MirrorReport(link)
            // It is never flushed, so the target does not change.
            let faults = MirrorFaultStore(link, report: report)
            var inventory = try MirrorInventory(link, selecting: NameFilter(included: topics, excluded: []))
            try report.tolerating("the source was not checked for lost records") {
                try SourceLossCheck(link, store: faults).review(&inventory)
            }
            let isHealthy = try Self.show(inventory, link, byPartition: partitions, asJSON: json)
            if check, !isHealthy { throw ExitCode.failure }
        }
    }

    /// - Returns: false if a topic is refused, stopped or incomplete, or has late writes.
    static func show(_ inventory: MirrorInventory, _ link: MirrorLink, byPartition: Bool, asJSON: Bool) throws
        -> Bool
    {
        let (source, target) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target)
        )
        let open = inventory.topics.filter { $0.state == .new || $0.state == .mirroring }
        let atSource = open.flatMap { $0.places(in: $0.source) }
        let starts = atSource.isEmpty ? [:] : try source.offsets(of: atSource, at: MirrorRequests.earliest)
        let copied = try target.offsets(of: open.flatMap { $0.places(in: $0.target) })
        let ends = atSource.isEmpty ? [:] : try source.offsets(of: atSource)
        let findings = try MirrorLateWrites(link).find(in: inventory.topics.filter { $0.state == .promoted })
        let late = Dictionary(uniqueKeysWithValues: findings.map { ($0.place, $0) })
        var rows = [
            ["TOPIC", "STATE"] + (byPartition ? ["PARTITION", "COPIED-TO", "SOURCE-END"] : ["PARTITIONS"]) + [
                "LAG"
            ]
        ]
        for topic in inventory.topics {
            let (from, to) = (topic.places(in: topic.source), topic.places(in: topic.target))
            let state = topic.isStopped ? "stopped" : topic.state.word
            let all = from.isEmpty || topic.state == .promoted && to.count > from.count ? to : from
            for shown in byPartition ? all.map({ [$0] }) : [all] {
                let found = shown.compactMap { late[$0] }
                var lags = shown.compactMap { place in
                    ends[place].map { max(0, $0 - max(copied[place] ?? 0, starts[place] ?? 0)) }
                        ?? late[place]?.lag
                }
                // One partition that could not be compared makes a total of 0 unknown.
                if found.contains(where: { $0.lag == nil }) { lags.removeAll { $0 == 0 } }
                let faults = topic.faults.filter {
                    !byPartition || $0.partition ?? shown[0].partition == shown[0].partition
                }
                let problem =
                    topic.refusal
                    ?? (found.filter { $0.missingFrom != nil } + found).compactMap(\.message).first
                    ?? FaultDescription.all(faults, of: topic.name).first?.message
                var numbers: [(String, Int64?)] =
                    byPartition
                    ? [
                        ("partition", Int64(shown[0].partition)), ("copiedTo", copied[shown[0]]),
                        ("sourceEnd", ends[shown[0]] ?? found.first?.sourceEnd),
                    ]
                    : [("partitions", Int64(shown.count))]
                numbers.append(("lag", lags.isEmpty ? nil : lags.reduce(0, +)))
                rows.append([topic.name, state] + numbers.map { $0.1.map(String.init) ?? "-" })
                guard asJSON else { continue }
                let fields: [(String, JSON)] = [
                    ("topic", .string(topic.name)), ("state", .string(state)),
                ]
                var details: [(String, JSON)] = [("problem", problem.map(JSON.string) ?? .null)]
                if !faults.isEmpty {
                    details.append(("faults", .array(faults.map(\.description).sorted().map(JSON.string))))
                }
                print(JSON.object(fields + numbers.map { ($0.0, $0.1.map(JSON.int) ?? .null) } + details))
            }
        }
        let refusals = inventory.topics.compactMap(\.refusal)
        if !asJSON {
            if rows.count > 1 { printTable(rows) } else { complain("no mirrored topics") }
            for refusal in refusals { complain("warning: \(refusal)") }
            for fault in inventory.topics.flatMap(\.faultDescriptions) {
                complain("warning: \(fault.message)")
            }
        }
        for finding in findings {
            guard let message = finding.message else { continue }
            if finding.missingFrom != nil {
                complain("error: \(message)")
            } else if !asJSON {
                complain("warning: \(message)")
            }
        }
        return refusals.isEmpty && !inventory.topics.contains(where: \.isStopped)
            && !open.contains { $0.faults.contains(where: \.kind.isIncomplete) }
            && findings.allSatisfy { $0.missingFrom == nil }
    }
}
