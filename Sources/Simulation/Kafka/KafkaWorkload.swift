import Metadata
import Records
import Vocabulary

/// What all Kafka clients of a run know together, and hold the brokers to.
package final class KafkaWorkload {
    package let world: World
    package let options: KafkaOptions
    var history = TopicHistory()
    private var ledgers: [TopicIDPartition: RecordLedger] = [:]
    let scratch: CodecScratch = CodecScratch()
    var views = BrokerViews()
    var group = GroupLedger()
    var inputs = ProcessedInputs()
    /// Whether that broker coordinates the group, for all that is known anywhere.
    var isCoordinator: ((HostID) -> Bool)?
    /// A partition with one replica has more while it moves.
    var isMoving: ((TopicIDPartition) -> Bool)?
    /// Whether a request to that broker may be served by one that no longer leads the partition.
    var mayReachFormerLeader: ((TopicIDPartition, HostID) -> Bool)?
    private var nextValue: Int64 = 1
    /// Topics as a broker told them last: whom to ask for what.
    var topics: [String: KnownTopic] = [:]
    /// Their replicas must stay where they are.
    var pinnedTopics: Set<String> = []
    private var producerIDs: Set<Int64> = []
    package private(set) var counters = KafkaCounters()
    /// Called when records are sent to a broker.
    var onProduce: ((HostID) -> Void)?

    struct KnownTopic {
        let id: TopicID
        /// By partition; nil where nobody leads.
        let leaders: [HostID?]
        /// All replicas are in sync.
        let isWhole: Bool
    }

    package init(world: World, options: KafkaOptions) {
        self.world = world
        self.options = options
    }

    /// These topics keep every record, and are told apart by their ids.
    func ledger(of place: TopicIDPartition) -> RecordLedger {
        let log = ledgers[place] ?? RecordLedger(TopicSpec("\(place.topic)"), partition: place.partition, hasClockSkew: false, world: world)
        ledgers[place] = log
        return log
    }

    func takeValue() -> Int64 {
        defer { nextValue += 1 }
        return nextValue
    }

    /// - Returns: what is wrong, in words.
    func giveProducerID(_ id: Int64) -> String? {
        producerIDs.insert(id).inserted ? nil : "producer id \(id) was issued twice"
    }

    func count(_ what: WritableKeyPath<KafkaCounters, Int>, _ more: Int = 1) {
        counters[keyPath: what] += more
    }

    /// - Parameter wrong: what breaks the rule, in words; nil: nothing does.
    func hold(_ rule: String, client: Int, _ wrong: String?) {
        if let wrong { world.fail(rule, "Kafka client \(client): \(wrong)") }
    }

    /// Of the workers' topic, everything that was vouched for is read, by those who have it now.
    package var isGroupSettled: Bool {
        guard let topic = topics[KafkaClient.work] else { return false }
        return group.isShared(topic.leaders.count, now: world.now)
            && topic.leaders.indices.allSatisfy { group.isRead(Int32($0), upTo: ledger(of: .init(topic: topic.id, partition: Int32($0))).end) }
    }

    package var transactionsCommitted: Int { counters.transactions }

    /// The rules that need the whole history.
    /// - Returns: how many parts of it were too entangled to decide.
    package func checkAll() -> Int {
        let (violation, undecided) = history.check()
        if let violation { world.fail("topics are linearizable", violation) }
        return undecided
    }
}

/// What Kafka clients of a run do; drawn from its seed.
package struct KafkaOptions: Sendable {
    package var clients = 0
    /// Members of a group that read and write a topic of their own.
    package var workers = 0
    /// Producers of transactions, two for each transactional id.
    package var transactors = 0
    /// They share its partitions out among themselves.
    package var isClassic = false
    /// The workers are threads of a Streams application, two to a process.
    package var isStreams: Bool = false { didSet { if isStreams { isClassic = false } } }
    /// Names that all of them create, change and delete.
    package var topics = 3
    /// Of each partition; no more than there are brokers.
    package var replicas = 1
    /// Partitions go from broker to broker, and between their log directories.
    package var moves = true
    /// Records may rot on some broker's disk until they are put back.
    package var mayRot = false
    /// Between a client's requests, in milliseconds, on average.
    package var pauseMs = 60
    package var deletes = true
    package var addsPartitions = true
    package var altersConfigs = true
    package var produces = true
    /// Topics go by their ids where requests can say so.
    package var usesIDs = true
    /// Producers number their batches, and ask again until they know what became of one.
    package var isIdempotent = false
    /// They have several on their way.
    package var isPipelined = false
    /// Clients speak with any one broker, as behind a load balancer; it forwards to leaders and coordinators.
    package var isBalanced = false

    static func drawn(from chance: inout SeededGenerator) -> KafkaOptions {
        var options = KafkaOptions()
        options.clients = Int.random(in: 0...2, using: &chance)
        options.topics = Int.random(in: 1...4, using: &chance)
        options.pauseMs = [20, 60, 150].randomElement(using: &chance)!
        options.deletes = !chance.once(in: 4)
        options.addsPartitions = !chance.once(in: 3)
        options.altersConfigs = !chance.once(in: 3)
        options.produces = !chance.once(in: 5)
        options.usesIDs = chance.once(in: 2)
        options.replicas = Int.random(in: 1...3, using: &chance)
        options.moves = chance.once(in: 2)
        return options
    }

    func name(_ index: Int) -> String { "topic.\(index)" }
    var names: [String] { (0..<topics).map(name) }
}

/// What a run's Kafka clients went through.
package struct KafkaCounters: Equatable, Sendable {
    package var answered = 0
    package var lost = 0
    package var created = 0
    package var deleted = 0
    /// Records acknowledged, and records read.
    package var produced = 0
    package var fetched = 0
    /// Transactions committed.
    package var transactions = 0
}
