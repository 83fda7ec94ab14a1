import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Vocabulary

struct TopicCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Create topics.",
        discussion: """
            Examples:
              needletail topic create orders
              needletail topic create orders payments -p 6 -c compression.type=zstd
            """)

    @Argument(help: "Names of the topics.") var names: [String]
    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Partitions per topic. (default: the broker's num.partitions)")
    var partitions: Int32?
    @Option(name: .shortAndLong, help: "Replicas per partition. (default: the broker's default.replication.factor)")
    var replicationFactor: Int16?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("Set a topic config. May be repeated.", valueName: "name=value"))
    var config: [ConfigPair] = []
    @Flag(help: "Succeed even if an existing topic does not match the options.") var ifNotExists = false
    @Flag(help: "Validate the request without creating anything.") var validateOnly = false
    @Flag(help: "Print one line of JSON per topic.") var json = false

    func validate() throws {
        if names.isEmpty { throw ValidationError("Specify at least one topic.") }
        if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1.") }
    }

    func run() throws {
        ConfigAdvice.warnOfMissingUnits(in: config)
        let session = try AdminSession(connection)
        let request = AdminRequests.createTopics(
            names, partitions: partitions ?? -1, replicationFactor: replicationFactor ?? -1,
            configs: config.map { ($0.name, $0.value) }, validateOnly: validateOnly)
        let response = try session.call(request)
        var failed = false
        for topic in response.topics {
            let code = ErrorCode.of(topic.errorCode)
            if code == .topicAlreadyExists, !ifNotExists,
                let option = try session.unmetOption(of: topic.name, partitions: partitions, replicationFactor: replicationFactor, configs: config)
            {
                failed = true
                complain("error: topic \(topic.name) already exists, and does not match \(option); use 'needletail topic alter'")
            } else if code == .none || code == .topicAlreadyExists {
                report(topic, isNew: code == .none)
                ConfigAdvice.warnOfMinimumISR(in: config, of: topic.name) { Int(topic.replicationFactor) }
            } else {
                failed = true
                complain("error: \(topicProblem(topic.name, code, ConfigAdvice.explain(topic.errorMessage)))")
            }
        }
        if failed { throw ExitCode.failure }
    }

    private func report(_ topic: CreateTopicsResponse.CreatableTopicResult, isNew: Bool) {
        if json {
            print(
                JSON.object([
                    ("topic", .string(topic.name)), ("created", .bool(isNew && !validateOnly)),
                    ("id", topic.topicId == .zero ? .null : .string("\(topic.topicId)")),
                    ("partitions", .int(Int64(topic.numPartitions))),
                ]))
        } else if validateOnly, isNew {
            print("\(topic.name): could be created")
        } else {
            let partitions =
                topic.numPartitions > 0 ? " with \(count(Int(topic.numPartitions), "partition"))" : ""
            print(isNew ? "created \(topic.name)\(partitions)" : "\(topic.name) already exists")
        }
    }
}
