package import Vocabulary

/// What the balancer can be asked to do.
package enum BalanceTask: Hashable, Sendable, CustomStringConvertible {
    /// Whatever `balancer.mode` calls for.
    case automatic
    case rebalance
    case drain(BrokerID)
    case replicationFactor(topic: String, Int32)
    /// Every partition with fewer replicas gets this many. From `MetadataVersion.safeDefaults` on.
    case raiseReplication(Int32)

    /// The stored form, which requests use too.
    package var fields: (kind: Int8, number: Int32, topic: String) {
        switch self {
        case .automatic: (0, 0, "")
        case .rebalance: (1, 0, "")
        case .drain(let id): (2, id.value, "")
        case .replicationFactor(let topic, let factor): (3, factor, topic)
        case .raiseReplication(let factor): (4, factor, "")
        }
    }

    package init?(kind: Int8, number: Int32, topic: String) {
        switch kind {
        case 0: self = .automatic
        case 1: self = .rebalance
        case 2 where number >= 0: self = .drain(BrokerID(number))
        case 3 where number >= 1 && TopicName.problem(topic) == nil:
            self = .replicationFactor(topic: topic, number)
        case 4 where number >= 1: self = .raiseReplication(number)
        default: return nil
        }
    }

    package var description: String {
        switch self {
        case .automatic: "automatic balancing"
        case .rebalance: "cluster rebalance"
        case .drain(let id): "cluster drain \(id)"
        case .replicationFactor(let topic, let factor): "topic alter \(topic) --replication-factor \(factor)"
        case .raiseReplication: "cluster raise-replication"
        }
    }

    func encode(to out: inout FieldWriter) {
        out.put(fields.kind)
        out.put(fields.number)
        out.put(fields.topic)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        guard
            let task = try Self(
                kind: input.integer(Int8.self), number: input.integer(Int32.self), topic: input.string())
        else { throw input.malformed("unknown balancer task") }
        self = task
    }
}

/// A task that has been submitted, with its limits and its progress.
package struct BalanceIntent: Hashable, Sendable {
    package enum Phase: Int8, Sendable { case submitted, moving, finished, failed }

    package let task: BalanceTask
    /// For each broker and direction. Nil: unlimited.
    package var bytesPerSecond: Int64?
    package var parallel: Int32
    package var phase: Phase = .submitted
    package var movedPartitions: Int32 = 0
    package var movedBytes: Int64 = 0
    package var totalPartitions: Int32 = 0
    package var totalBytes: Int64 = 0
    /// Why the latest plan leaves goals unmet.
    package var obstacles: [String] = []

    package init(_ task: BalanceTask, bytesPerSecond: Int64?, parallel: Int32) {
        (self.task, self.bytesPerSecond, self.parallel) = (task, bytesPerSecond, parallel)
    }

    package var isRunning: Bool { phase == .submitted || phase == .moving }

    func encode(to out: inout FieldWriter) {
        task.encode(to: &out)
        out.put(bytesPerSecond) { $0.put(zigzag: $1) }
        out.put(zigzag: parallel)
        out.put(phase.rawValue)
        for count in [movedPartitions, totalPartitions] { out.put(zigzag: count) }
        for bytes in [movedBytes, totalBytes] { out.put(zigzag: bytes) }
        out.put(obstacles) { $0.put($1) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        task = try BalanceTask(from: &input)
        bytesPerSecond = try input.optional { input throws(FieldError) in try input.zigzag64() }
        parallel = try input.zigzag32()
        phase = try input.choice(Phase.self, "phase")
        (movedPartitions, totalPartitions) = try (input.zigzag32(), input.zigzag32())
        (movedBytes, totalBytes) = try (input.zigzag64(), input.zigzag64())
        obstacles = try input.strings()
    }
}
