import Messages
import Vocabulary
import Wire

/// The topics that a Streams application reads and needs. Order does not matter for equality.
struct StreamsTopology: Equatable {
    typealias Stored = StreamsGroupTopologyValue

    struct InternalTopic: Equatable {
        let name: String
        /// 0: derived from the topics upstream.
        let partitions: Int32
        /// 0: the cluster's default.
        let replicationFactor: Int16
        let configs: [ExactText: ExactText]

        init(_ topic: Stored.TopicInfo) {
            (name, partitions, replicationFactor) = (topic.name, topic.partitions, topic.replicationFactor)
            configs = Dictionary(topic.topicConfigs.map { ($0.key.exact, $0.value.exact) }) { $1 }
        }
    }

    struct Subtopology: Equatable {
        let id: ExactText
        let sources: [String]
        let repartitionSources: [InternalTopic]
        let repartitionSinks: [String]
        let changelogs: [InternalTopic]
        /// Sets of inputs that must have the same number of partitions.
        let copartitioned: [[String]]

        var inputs: [String] { sources + repartitionSources.map(\.name) }

        init(_ stored: Stored.Subtopology) {
            id = stored.subtopologyId.exact
            sources = Set(stored.sourceTopics).sorted()
            repartitionSinks = Set(stored.repartitionSinkTopics).sorted()
            repartitionSources = stored.repartitionSourceTopics.map(InternalTopic.init).sorted {
                $0.name < $1.name
            }
            changelogs = stored.stateChangelogTopics.map(InternalTopic.init).sorted { $0.name < $1.name }
            let repartitioned = stored.repartitionSourceTopics.map(\.name)
            func names(at indexes: [Int16], in all: [String]) -> [String] {
                // `validate` rejects the empty name.
                indexes.map { all.indices.contains(Int($0)) ? all[Int($0)] : "" }
            }
            copartitioned = stored.copartitionGroups.map { group -> [String] in
                Set(
                    names(at: group.sourceTopics, in: stored.sourceTopics)
                        + names(at: group.repartitionSourceTopics, in: repartitioned)
                ).sorted()
            }.sorted { $0.lexicographicallyPrecedes($1) }
        }
    }

    // The topology, and each member's assignment, must fit into one record.
    private static let bytesMax: Int = 400 << 10
    private static let subtopologiesMax: Int = 1000
    static let idBytesMax: Int = 64

    let stored: Stored
    /// Sorted by id.
    let subtopologies: [Subtopology]
    let topics: Set<ExactText>
    /// Its share of the shard's memory limit.
    let byteCount: Int
    /// By input topic, the index of its subtopology.
    private let readers: [ExactText: Int]

    init(_ stored: Stored = Stored()) {
        self.stored = stored
        byteCount = stored.subtopologies.reduce(3 * stored.size(version: 0)) { sum, part in
            let topics = part.repartitionSourceTopics + part.stateChangelogTopics
            let lists: [Int] =
                [4, part.sourceTopics.count, part.repartitionSinkTopics.count]
                + topics.map { 2 + $0.topicConfigs.count }
            let groups: [Int] = part.copartitionGroups.map {
                1 + $0.sourceTopics.count + $0.repartitionSourceTopics.count
            }
            return sum + 100 * (lists + groups).reduce(0, +)
        }
        subtopologies = stored.subtopologies.map(Subtopology.init).sorted { $0.id < $1.id }
        var (readers, names) = ([ExactText: Int](), [String]())
        for (index, subtopology) in subtopologies.enumerated() {
            for topic in subtopology.inputs { readers[topic] = index }
            names += subtopology.inputs + subtopology.repartitionSinks + subtopology.changelogs.map(\.name)
        }
        (self.readers, topics) = (readers, Set(names.map(\.exact)))
    }

    init(validating sent: StreamsGroupHeartbeatRequest.Topology) throws(GroupRefusal) {
        guard sent.subtopologies.count <= Self.subtopologiesMax, sent.size(version: 0) <= Self.bytesMax else {
            throw Self.invalid("it exceeds \(Self.subtopologiesMax) subtopologies or \(Self.bytesMax) bytes")
        }
        try GroupRefusal.require(
            sent.subtopologies.allSatisfy(\.sourceTopicRegex.isEmpty),
            "Streams groups do not support topic patterns. Name the topics, or use group.protocol=classic.")
        // The request's field and the record have the same encoding.
        let bytes = sent.encoded(version: 0)
        var at = 0
        guard let stored = try? Stored(bytes.span.bytes, &at, version: 0) else {
            throw Self.invalid("it has too many elements")
        }
        self.init(stored)
        guard byteCount <= GroupDesk.topologyBytesMax / 4 else {
            throw Self.invalid("it has too many elements")
        }
        try validate()
    }

    static func == (a: Self, b: Self) -> Bool { a.epoch == b.epoch && a.subtopologies == b.subtopologies }

    var epoch: Int32 { stored.epoch }

    func reader(of topic: String) -> Subtopology? { readers[topic].map { subtopologies[$0] } }

    /// The partition counts of the inputs. A repartition topic without a fixed count gets the largest one upstream.
    func partitionCounts(ofSources count: (String) -> Int32) -> [String: Int32] {
        var counts: [String: Int32] = [:]
        for subtopology in subtopologies {
            for topic in subtopology.sources { counts[topic] = count(topic) }
            for topic in subtopology.repartitionSources where topic.partitions > 0 {
                counts[topic.name] = topic.partitions
            }
        }
        // The largest count spreads first, so one visit settles a subtopology, even in a cycle.
        var visited: Set<ExactText> = []
        for (origin, count) in counts.sorted(by: { $0.value > $1.value }) {
            var pending = [origin]
            while let topic = pending.popLast() {
                guard let reader = reader(of: topic), visited.insert(reader.id).inserted else { continue }
                for sink in reader.repartitionSinks where counts[sink] == nil {
                    counts[sink] = count
                    pending.append(sink)
                }
            }
        }
        return counts
    }

    @_optimize(none)
    private func validate() throws(GroupRefusal) {
        func require(_ holds: Bool, _ problem: @autoclosure () -> String) throws(GroupRefusal) {
            if !holds { throw Self.invalid(problem()) }
        }
        for name in topics.sorted().map(\.text) {
            try require(
                TopicName.problem(name) == nil, "'\(TopicName.shown(name))' is not a valid topic name")
            try require(!TopicName.isInternal(name), "\(name) is an internal topic of the cluster")
        }
        let counts = partitionCounts { _ in 1 }
        var (ids, inputs) = (Set<ExactText>(), Set<String>())
        for subtopology in subtopologies {
            let id = subtopology.id
            try require(
                id.text.utf8.count <= Self.idBytesMax, "a subtopology id exceeds \(Self.idBytesMax) bytes")
            try require(ids.insert(id).inserted, "two subtopologies have the id \(id)")
            try require(!subtopology.inputs.isEmpty, "subtopology \(id) reads no topic")
            try require(
                !subtopology.copartitioned.joined().contains(""),
                "a copartition group of subtopology \(id) has an index out of range")
            for topic in subtopology.inputs {
                try require(inputs.insert(topic).inserted, "topic \(topic) is read twice")
                try require(counts[topic] != nil, "no source topic leads to repartition topic \(topic)")
            }
            for topic in subtopology.repartitionSources {
                try require(topic.partitions >= 0, "topic \(topic.name) has a negative partition count")
            }
            for topic in subtopology.changelogs {
                try require(topic.partitions == 0, "changelog \(topic.name) has a fixed partition count")
            }
        }
    }

    private static func invalid(_ problem: String) -> GroupRefusal {
        GroupRefusal(.streamsInvalidTopology, "The topology is invalid: \(problem).")
    }
}
