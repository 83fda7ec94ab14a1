import Admin
import ArgumentParser
import Client
import ClientRuntime
import Messages
import Vocabulary

struct TopicDescribe: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "describe", abstract: "Show partitions, leaders, offsets and configuration of topics.",
        discussion: """
            Topic configs with default values are shown only with --all-configs.

            Examples:
              needletail topic describe orders
              needletail topic describe orders --all-configs --json
              needletail topic describe --under-replicated
            """)

    @Argument(help: "Names of the topics. (default: all)") var names: [String] = []
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Include topic configs with default values.") var allConfigs = false
    @Flag(help: "Print one line of JSON per topic.") var json = false
    @Flag(help: "Show only partitions with replicas outside the ISR.") var underReplicated = false
    @Flag(help: "Show only partitions without a leader.") var unavailable = false

    func run() throws {
        let session = try AdminSession(connection)
        let view = try asking { try session.refresh(topics: names.isEmpty ? nil : names) }
        let wanted = names.isEmpty ? view.sortedTopics.filter { !$0.topic.isInternal }.map(\.name) : names
        var failed = false
        var known: [String] = []
        for name in wanted {
            let error = view.topics[name]?.error ?? .unknownTopicOrPartition
            if error == .none {
                known.append(name)
            } else {
                failed = true
                complain("error: \(topicProblem(name, error, nil))")
            }
        }
        let (starts, ends) = offsets(session, view, known)
        let configs = try configs(session, known)
        for name in known {
            let topic = view.topics[name]!
            if underReplicated || unavailable, !topic.partitions.contains(where: isShown) { continue }
            if json {
                print(asJSON(name, topic, starts, ends, configs[name] ?? []))
            } else {
                printText(name, topic, starts, ends, configs[name] ?? [])
            }
        }
        if failed { throw ExitCode.failure }
    }

    private func isShown(_ partition: ClusterView.Partition) -> Bool {
        if unavailable, partition.leader != .none { return false }
        return !underReplicated || partition.isr.count < partition.replicas.count
    }

    private typealias Config = DescribeConfigsResponse.DescribeConfigsResourceResult

    private func configs(_ session: AdminSession, _ names: [String]) throws -> [String: [Config]] {
        guard !names.isEmpty else { return [:] }
        let response = try asking { try session.call(AdminRequests.describeTopicConfigs(names), to: .any) }
        var result: [String: [Config]] = [:]
        for answer in response.results {
            if ErrorCode.of(answer.errorCode).isAuthorizationFailure {
                complain("warning: the configuration of \(answer.resourceName) is not shown, which needs describe-configs on the topic")
            }
            // Source 1 is "set on the topic"; 5 is Kafka's own default.
            result[answer.resourceName] = answer.configs.filter { allConfigs || $0.configSource == 1 }
                .sorted { $0.name < $1.name }
        }
        return result
    }

    /// A partition whose offsets are unavailable has no entries, and there is one warning per cause.
    private func offsets(
        _ session: AdminSession, _ view: ClusterView, _ names: [String]
    ) -> (starts: [TopicPartition: Int64], ends: [TopicPartition: Int64]) {
        let places = names.flatMap { name in
            view.topics[name]!.partitions.enumerated().filter { isShown($0.element) }.map { TopicPartition(topic: name, partition: Int32($0.offset)) }
        }
        let lookup = OffsetLookup(session)
        let (starts, ends) = (lookup.offsets(at: -2, places), lookup.offsets(at: -1, places))
        var missing: [String: [TopicPartition]] = [:]
        for place in places {
            if case .failure(let error) = starts[place]!.flatMap({ _ in ends[place]! }) { missing[error.explained(), default: []].append(place) }
        }
        for (cause, places) in missing.sorted(by: { $0.key < $1.key }) {
            let others = places.count > 1 ? " and \(count(places.count - 1, "more partition"))" : ""
            complain("warning: cannot get the offsets of \(places[0])\(others): \(cause)")
        }
        return (starts.compactMapValues { try? $0.get() }, ends.compactMapValues { try? $0.get() })
    }

    private func printText(
        _ name: String, _ topic: ClusterView.Topic, _ starts: [TopicPartition: Int64],
        _ ends: [TopicPartition: Int64], _ configs: [Config]
    ) {
        let id = topic.id == .zero ? "" : "  id \(topic.id)"
        print("\(name)\(id)  \(count(topic.partitions.count, "partition"))")
        for config in configs { print("  \(config.name)=\(config.value ?? "(hidden)")") }
        var rows = [["partition", "leader", "epoch", "replicas", "isr", "start", "end"]]
        for (index, partition) in topic.partitions.enumerated() where isShown(partition) {
            let place = TopicPartition(topic: name, partition: Int32(index))
            rows.append([
                "\(index)", partition.leader == .none ? "none" : "\(partition.leader)",
                "\(partition.leaderEpoch)",
                partition.replicas.map(String.init).joined(separator: ","),
                partition.isr.map(String.init).joined(separator: ","),
                starts[place].map(String.init) ?? "-", ends[place].map(String.init) ?? "-",
            ])
        }
        printTable(rows, indent: 2)
    }

    private func asJSON(
        _ name: String, _ topic: ClusterView.Topic, _ starts: [TopicPartition: Int64],
        _ ends: [TopicPartition: Int64], _ configs: [Config]
    ) -> JSON {
        let partitions = topic.partitions.enumerated().filter { isShown($0.element) }.map { index, partition in
            let place = TopicPartition(topic: name, partition: Int32(index))
            return JSON.object([
                ("partition", .int(Int64(index))), ("leader", .int(Int64(partition.leader.value))),
                ("leaderEpoch", .int(Int64(partition.leaderEpoch.value))),
                ("replicas", .ints(partition.replicas)),
                ("isr", .ints(partition.isr)), ("start", starts[place].map(JSON.int) ?? .null),
                ("end", ends[place].map(JSON.int) ?? .null),
            ])
        }
        return .object([
            ("topic", .string(name)), ("id", .string("\(topic.id)")), ("internal", .bool(topic.isInternal)),
            ("configs", .object(configs.map { ($0.name, $0.value.map(JSON.string) ?? .null) })),
            ("partitions", .array(partitions)),
        ])
    }
}
