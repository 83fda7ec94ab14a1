import Client
import CommandSupport
import ConfigSources

/// An OMB driver file for Kafka. What it does not set has the default of Kafka's Java client.
struct OMBDriver {
    private static let connectionPrefixes: [String] = [
        "security.protocol", "ssl.", "sasl.", "client.id", "config.providers",
    ]

    let name: String
    let replicationFactor: Int16
    private(set) var topicConfig: [ConfigPair] = []
    private(set) var connection: ConnectionOptions
    private(set) var producer: Producer.Settings = Producer.Settings()
    private(set) var acks: Acks = .all
    private(set) var compression: Compression = .none
    private(set) var bufferBytes: Int?
    private(set) var groups: GroupPlan = GroupPlan()
    private(set) var unusedKeys: [String] = []

    /// - Parameter connection: the command line's options, which take precedence.
    init(path: String?, connection: ConnectionOptions) throws {
        let file = try FileSettings(yaml: path)
        if let driver = try file.text("driverClass"),
            !["KafkaBenchmarkDriver", "RedpandaBenchmarkDriver"].contains(where: driver.hasSuffix)
        {
            throw file.problem("driverClass", "is not supported; use a file for KafkaBenchmarkDriver")
        }
        self.connection = connection
        name = try file.text("name") ?? "Kafka"
        replicationFactor = Int16(try file.integer("replicationFactor", in: -1...Int(Int16.max)) ?? -1)
        let (topic, common) = (try file.properties("topicConfig"), try file.properties("commonConfig"))
        let producing = try file.properties("producerConfig", defaults: common)
        let consuming = try file.properties("consumerConfig", defaults: common)
        topicConfig = try topic.keys.map { key in
            guard let pair = ConfigPair(argument: "\(key)=\(try topic.text(key) ?? "")") else {
                throw topic.problem(key, "is not a topic property")
            }
            return pair
        }
        try readConnection(common)
        try readProducer(producing)
        try readConsumer(consuming)
        // OMB's consumer commits by itself unless the driver sets this to true.
        groups.commitsEachRead = try path != nil && consuming.boolean("enable.auto.commit") != true
        unusedKeys = file.unused
    }

    private mutating func readConnection(_ common: FileSettings) throws {
        if connection.requestTimeout == ConnectionOptions.defaultTimeoutMs,
            let ms = try common.integer("request.timeout.ms", in: 1...Int(Int32.max))
        {
            connection.requestTimeout = Int64(ms)
        }
        // Another source of credentials must not be combined with this file's address.
        guard connection.config.profile == nil, connection.config.commandConfig == nil else { return }
        let keys = common.keys.filter {
            Self.connectionPrefixes.contains(where: $0.hasPrefix)
                || $0 == "bootstrap.servers" && connection.bootstrap == nil
        }
        // An empty address would send the load to the default broker.
        let address: String? =
            keys.contains("bootstrap.servers")
            ? try common.text("bootstrap.servers") ?? common.missing("bootstrap.servers") as String
            : connection.bootstrap
        let pairs: [String] = try keys.map { "\($0)=\(try common.text($0) ?? "")" }
        // Without another source of properties, any mistake is in this file.
        if address != nil, connection.config.overrides.isEmpty,
            environmentValue("NEEDLETAIL_COMMAND_CONFIG") == nil
        {
            do { _ = try ClientConfig.read(nil, overrides: pairs.compactMap(NameAndValue.init)) } catch {
                let key = String(error.message.prefix { $0 != ":" })
                throw SettingsProblem(place: common.place(of: key), message: error.message)
            }
        }
        connection.config.overrides.insert(contentsOf: pairs, at: 0)
    }

    private mutating func readProducer(_ block: FileSettings) throws {
        acks = try block.choice("acks", ["all", "-1", "1", "0"]).flatMap(Acks.init(rawValue:)) ?? .all
        compression =
            try block.choice("compression.type", Compression.allCases.map(\.rawValue)).flatMap(
                Compression.init(rawValue:)) ?? .none
        (producer.acks, producer.codec, producer.retries) = (
            acks.number, compression.codec, try block.integer("retries") != 0
        )
        producer.batchBytes = try block.integer("batch.size", in: 0...1 << 28) ?? producer.batchBytes
        producer.lingerMs = try block.integer("linger.ms").map(Int64.init) ?? producer.lingerMs
        producer.inFlightMax =
            try block.integer("max.in.flight.requests.per.connection", in: 1...1_000_000)
            ?? producer.inFlightMax
        producer.requestBytesMax = try block.integer("max.request.size") ?? producer.requestBytesMax
        producer.retryBackoffMs =
            try block.integer("retry.backoff.ms").map(Int64.init) ?? producer.retryBackoffMs
        producer.requestTimeoutMs = Int32(clamping: connection.requestTimeout)
        producer.deliveryTimeoutMs =
            try block.integer("delivery.timeout.ms").map(Int64.init)
            ?? max(producer.deliveryTimeoutMs, Int64(producer.requestTimeoutMs) + producer.lingerMs)
        bufferBytes = try block.integer("buffer.memory", in: 1...1 << 40)
        let isPossible = acks == .all && producer.retries && producer.inFlightMax <= 5
        producer.isIdempotent = try block.boolean("enable.idempotence") ?? isPossible
        if producer.isIdempotent, !isPossible {
            throw block.problem(
                "enable.idempotence", "requires acks=all, retries above 0 and at most 5 requests in flight")
        }
    }

    private mutating func readConsumer(_ block: FileSettings) throws {
        func integer(_ key: String) throws -> Int32? { try block.integer(key).map(Int32.init) }
        groups.fetch.fetchBytesMax = try integer("fetch.max.bytes") ?? 50 << 20
        groups.fetch.partitionBytesMax =
            try integer("max.partition.fetch.bytes") ?? groups.fetch.partitionBytesMax
        groups.fetch.minBytes = try integer("fetch.min.bytes") ?? groups.fetch.minBytes
        groups.fetch.maxWaitMs = try integer("fetch.max.wait.ms") ?? groups.fetch.maxWaitMs
        groups.fetch.readsCommitted =
            try block.choice("isolation.level", ["read_uncommitted", "read_committed"]) == "read_committed"
        groups.isClassic = try block.choice("group.protocol", ["classic", "consumer"]) != "consumer"
        if groups.isClassic {
            groups.sessionTimeoutMs = try integer("session.timeout.ms") ?? groups.sessionTimeoutMs
        }
        // Both mean offset 0, because the groups join while the topics are empty.
        _ = try block.choice("auto.offset.reset", ["earliest", "latest"])
    }
}
