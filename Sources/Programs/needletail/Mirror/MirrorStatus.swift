import Admin
import ArgumentParser
import Client
import ClientRuntime
import Vocabulary

struct MirrorStatus: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "status", abstract: "Show the state and the lag of mirrored topics.",
        discussion: """
            LAG is the number of offsets that the source has and this cluster does not. It needs --from.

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

    func validate() throws { _ = try NameFilter(included: topics, excluded: []) }

    func run() throws {
        try runMirrorCommand {
            let link = try MirrorLink(source: source, target: connection)
            try link.connect()
            let inventory = try MirrorInventory(link, selecting: NameFilter(included: topics, excluded: []))
            try Self.show(inventory, link, byPartition: partitions, asJSON: json)
        }
    }

    static func show(_ inventory: MirrorInventory, _ link: MirrorLink, byPartition: Bool, asJSON: Bool) throws
    {
        func places(_ name: String, _ topic: ClusterView.Topic?) -> [TopicPartition] {
            (0..<Int32(topic?.partitions.count ?? 0)).map { TopicPartition(topic: name, partition: $0) }
        }
        let (source, target) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target)
        )
        let open = inventory.topics.filter { $0.state == .new || $0.state == .mirroring }
        let atSource = open.flatMap { places($0.name, $0.source) }
        let starts = atSource.isEmpty ? [:] : try source.offsets(of: atSource, at: MirrorRequests.earliest)
        let copied = try target.offsets(of: open.flatMap { places($0.name, $0.target) })
        let ends = atSource.isEmpty ? [:] : try source.offsets(of: atSource)
        var rows = [
            ["TOPIC", "STATE"] + (byPartition ? ["PARTITION", "COPIED-TO", "SOURCE-END"] : ["PARTITIONS"]) + [
                "LAG"
            ]
        ]
        for topic in inventory.topics {
            let all = places(
                topic.name, topic.state == .promoted ? topic.target : topic.source ?? topic.target)
            for shown in byPartition ? all.map({ [$0] }) : [all] {
                let lags = shown.compactMap { place in
                    ends[place].map { max(0, $0 - max(copied[place] ?? 0, starts[place] ?? 0)) }
                }
                var numbers: [(String, Int64?)] =
                    byPartition
                    ? [
                        ("partition", Int64(shown[0].partition)), ("copiedTo", copied[shown[0]]),
                        ("sourceEnd", ends[shown[0]]),
                    ]
                    : [("partitions", Int64(shown.count))]
                numbers.append(("lag", lags.isEmpty ? nil : lags.reduce(0, +)))
                rows.append([topic.name, topic.state.word] + numbers.map { $0.1.map(String.init) ?? "-" })
                guard asJSON else { continue }
                let fields: [(String, JSON)] = [
                    ("topic", .string(topic.name)), ("state", .string(topic.state.word)),
                ]
                print(
                    JSON.object(
                        fields + numbers.map { ($0.0, $0.1.map(JSON.int) ?? .null) } + [
                            ("problem", topic.refusal.map(JSON.string) ?? .null)
                        ]))
            }
        }
        if asJSON { return }
        if rows.count > 1 { printTable(rows) } else { complain("no mirrored topics") }
        for refusal in inventory.topics.compactMap(\.refusal) { complain("warning: \(refusal)") }
    }
}
