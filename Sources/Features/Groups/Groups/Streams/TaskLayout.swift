import Messages
import Metadata
import Vocabulary

/// A topology applied to the topics that exist: its tasks, or the reason why it cannot run.
struct TaskLayout {
    static let tasksMax: Int = 20_000

    let topicsHash: Int64
    private(set) var problem: StreamsStatus?
    /// For operators. It names no topics.
    private(set) var warning: String?
    /// Of the inputs and changelogs, including those that are still to be created.
    private(set) var partitionCounts: [String: Int32] = [:]
    /// Empty while there is a problem.
    private(set) var subtopologies: [TaskAssignor.Subtopology] = []
    private(set) var missingTopics: [CreateTopicsRequest.CreatableTopic] = []

    init(_ topology: StreamsTopology, _ image: ClusterImage) {
        topicsHash = image.hash(ofTopics: topology.topics)
        do throws(StreamsStatus) {
            try sizeInputs(of: topology, image)
            let found = try sizeChangelogs(of: topology, image)
            try findMissingTopics(of: topology, image)
            subtopologies = found
        } catch {
            problem = error
        }
    }

    @_optimize(none)
    private mutating func sizeInputs(of topology: StreamsTopology, _ image: ClusterImage)
        throws(StreamsStatus)
    {
        let missing = topology.subtopologies.flatMap(\.sources).filter { image.topic(named: $0) == nil }
        guard missing.isEmpty else {
            throw StreamsStatus(
                .missingSourceTopics, "These source topics do not exist: \(StreamsStatus.list(missing)).")
        }
        partitionCounts = topology.partitionCounts { image.topic(named: $0)?.partitionCount ?? 0 }
        let derived = partitionCounts
        var adjustable: Set<String> = []
        for topic in topology.subtopologies.flatMap(\.repartitionSources) {
            if topic.partitions > 0 {
                try Self.check(topic.name, has: topic.partitions, image)
            } else if let existing = image.topic(named: topic.name) {
                // Its keys are hashed by its own size, so it stays correct when a topic upstream grows.
                partitionCounts[topic.name] = existing.partitionCount
            } else {
                adjustable.insert(topic.name)
            }
        }
        for group in topology.subtopologies.flatMap(\.copartitioned) {
            let fixed = group.filter { !adjustable.contains($0) }
            let count = (fixed.isEmpty ? group : fixed).compactMap { partitionCounts[$0] }.max()
            guard fixed.allSatisfy({ partitionCounts[$0] == count }) else {
                let sizes = StreamsStatus.list(fixed.map { "\($0) has \(partitionCounts[$0] ?? 0)" })
                throw StreamsStatus(
                    .incorrectlyPartitionedTopics,
                    "Joined topics need the same number of partitions, but \(sizes).")
            }
            for topic in group { partitionCounts[topic] = count }
            adjustable.subtract(group)
        }
        // The Java client stalls on a task that lacks one of its inputs, so a kept size must not cause that.
        for subtopology in topology.subtopologies
        where Set(subtopology.inputs.map { partitionCounts[$0] }).count > 1 {
            warning =
                "The inputs of subtopology \(subtopology.id) differ in partition count, which stalls some tasks in Kafka Streams 4.3. "
                + "Set max.task.idle.ms=-1, or use group.protocol=classic."
            let joined = Set(subtopology.copartitioned.joined())
            for topic in subtopology.repartitionSources where !joined.contains(topic.name) {
                try Self.check(topic.name, has: derived[topic.name] ?? 0, image)
            }
        }
    }

    @_optimize(none)
    private mutating func sizeChangelogs(of topology: StreamsTopology, _ image: ClusterImage)
        throws(StreamsStatus) -> [TaskAssignor.Subtopology]
    {
        var found: [TaskAssignor.Subtopology] = []
        for subtopology in topology.subtopologies {
            let count = subtopology.inputs.compactMap { partitionCounts[$0] }.max() ?? 0
            for topic in subtopology.changelogs {
                try Self.check(topic.name, has: count, image)
                partitionCounts[topic.name] = count
            }
            found.append(
                .init(id: subtopology.id, taskCount: count, isStateful: !subtopology.changelogs.isEmpty))
        }
        let total = found.reduce(0) { $0 + Int($1.taskCount) }
        guard total <= Self.tasksMax else {
            throw StreamsStatus(
                .incorrectlyPartitionedTopics,
                "The topology has \(total) tasks, and the limit is \(Self.tasksMax).")
        }
        return found
    }

    private static func check(_ name: String, has count: Int32, _ image: ClusterImage) throws(StreamsStatus) {
        guard let actual = image.topic(named: name)?.partitionCount, actual != count else { return }
        throw StreamsStatus(
            .incorrectlyPartitionedTopics,
            "Internal topic \(name) has \(actual) partitions, but the topology needs \(count). "
                + "Reset the application, or use a new application.id.")
    }

    @_optimize(none)
    private mutating func findMissingTopics(of topology: StreamsTopology, _ image: ClusterImage)
        throws(StreamsStatus)
    {
        var seen: Set<String> = []
        for topic in topology.subtopologies.flatMap({ $0.repartitionSources + $0.changelogs })
        where image.topic(named: topic.name) == nil && seen.insert(topic.name).inserted {
            var new = CreateTopicsRequest.CreatableTopic(
                name: topic.name, numPartitions: partitionCounts[topic.name] ?? 0,
                replicationFactor: topic.replicationFactor == 0 ? -1 : topic.replicationFactor)
            new.configs = topic.configs.sorted { $0.key < $1.key }.map {
                .init(name: $0.key.text, value: $0.value.text)
            }
            missingTopics.append(new)
        }
        if missingTopics.isEmpty { return }
        throw StreamsStatus(
            .missingInternalTopics,
            "These internal topics do not exist: \(StreamsStatus.list(missingTopics.map(\.name))).")
    }
}
