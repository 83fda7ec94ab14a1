import Admin
import ArgumentParser
import BenchLoad
import CLinux
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

/// Producers and the consumers of their records, from command-line options or from a workload file.
struct Workload {
    enum Readers {
        case none
        case partitions(BenchConsuming)
        case groups(GroupPlan)
    }

    let kind: String
    var topics: BenchTopics
    var plan: ProducePlan
    /// The values for producers that work like the Java client. Nil for prebuilt batches.
    var values: [[UInt8]]?
    var readers: Readers = .none
    var phases: BenchRun.Phases
    var share: GeneratorShare = GeneratorShare()
    /// Each run creates topics with new names, of which `topics` has the prefix.
    var usesNewTopics: Bool = false
    var options: Described = []

    var subscriptionCount: Int {
        switch readers {
        case .none: 0
        case .partitions: 1
        case .groups(let groups): groups.subscriptions
        }
    }

    var consumerCount: Int {
        switch readers {
        case .none: 0
        case .partitions(let consuming): consuming.consumers
        case .groups(let groups): topics.topics * groups.subscriptions * groups.members
        }
    }

    /// A failure to delete the topics afterwards is an error in the result.
    func run(_ connection: ConnectionOptions, _ reporting: BenchReporting) throws -> BenchResult {
        try requireResources()
        let id = share.makeRunID()
        let topics = usesNewTopics ? topics.unique(to: id) : topics
        var result: BenchResult
        var hasTopics = false
        do {
            let names = try topics.prepare(connection, replaces: !usesNewTopics && !share.isPartial) {
                hasTopics = true
            }
            result = try measure(on: names, id: id, connection, reporting)
        } catch {
            if usesNewTopics, hasTopics { _ = cleanUp(topics, connection) }
            throw error
        }
        result.options = try connection.described + topics.described + options
        if usesNewTopics, !topics.deleteTopic { complain("The topics remain: \(topics.summary)") }
        if !cleanUp(topics, connection) { result.errors[topics.deletionError] = 1 }
        return result
    }

    private func requireResources() throws {
        if plan.producerCount < share.count {
            throw Failure.failed(
                "\(share.count) generators need at least as many producers, but the workload has \(plan.producerCount)"
            )
        }
        if share.isPartial, topics.deleteTopic {
            throw Failure.failed(
                "\(topics.temporaryTopic ? "--temporary-topic" : "--delete-topic") cannot be used with --generators, because the others may still be running"
            )
        }
        let (clients, limit) = (
            (plan.producerCount + consumerCount) / share.count, Int(nt_raise_descriptor_limit())
        )
        if clients > limit / 2 {
            throw Failure.failed(
                "\(clients) clients need more than the limit of \(limit) open files; raise 'ulimit -Hn', or use --generators"
            )
        }
    }

    private func measure(
        on names: [String], id: Int, _ connection: ConnectionOptions, _ reporting: BenchReporting
    ) throws -> BenchResult {
        try connection.target().allow(.change)
        let cluster = try connection.settings(clientID: "needletail-bench")
        let meter = BenchMeter(run: id, subscriptions: subscriptionCount, reportsReads: kind == "end-to-end")
        var plan = plan
        (plan.topics, plan.stampsTimes) = (names, subscriptionCount > 0)
        let own = share.indexes(of: plan.producerCount)
        let producers: [any ProducingLoad] =
            values.map { values in
                own.map { ClientLoad(plan, index: $0, values: values, cluster: cluster, meter: meter) }
            }
            ?? plan.prebuiltProducers(own, cluster: cluster, meter: meter)
        var (loads, groups): ([any Load], [[GroupLoad]]) = ([], [])
        switch readers {
        case .none: break
        case .partitions(let consuming):
            loads = try consuming.loads(
                connection, names, start: .end, rewinds: false, share: share, meter: meter)
        case .groups(let groupPlan):
            groups = groupPlan.loads(topics: names, share: share, cluster: cluster, meter: meter)
            loads = groups.flatMap { $0 }
        }
        var phases = phases
        phases.sendIntervalMs =
            plan.settings.lingerMs
            + Int64(plan.recordsPerSecond.map { 1000 * Double(plan.producerCount) / $0 } ?? 0)
        let run = try BenchRun(
            producers: producers, readers: loads, meter: meter, phases: phases, share: share, connection,
            reporting)
        let latencyKind =
            subscriptionCount > 0 ? "end to end" : plan.settings.acks == 0 ? "sending" : "acknowledgement"
        var result = try run.execute(kind: kind, latencyKind: latencyKind) {
            guard case .groups(let groupPlan) = readers else { return true }
            return groups.allSatisfy { groupPlan.isBalanced($0, partitions: Int(topics.partitions)) }
        }
        result.isAcknowledged = plan.settings.acks != 0 || kind == "end-to-end"
        result.targetRate = plan.recordsPerSecond.map { $0 * Double(own.count) / Double(plan.producerCount) }
        result.lingeringRecords = lingeringRecords(in: producers, topics: names, rate: result.targetRate ?? 0)
        return result
    }

    /// A batch waits for the linger time, unless it fills first.
    private func lingeringRecords(in producers: [any ProducingLoad], topics: [String], rate: Double) -> Int {
        let partitions = producers.first.map { topics.flatMap($0.cluster.view.partitions(of:)).count } ?? 0
        let openBatches = producers.count * (values == nil && plan.keys == 0 ? 1 : partitions)
        let room = Double(openBatches) * Double(plan.settings.batchBytes / max(1, plan.bytesPerRecord))
        return Int(min(rate * Double(plan.settings.lingerMs) / 1000, room, Double(Int32.max)))
    }

    /// - Returns: false after a failure.
    private func cleanUp(_ topics: BenchTopics, _ connection: ConnectionOptions) -> Bool {
        guard topics.deleteTopic else { return true }
        do {
            let admin = try GroupSession(connection)
            if usesNewTopics { admin.session.waiveConfirmation() }
            try topics.delete(admin.session)
            // A group that cannot be deleted yet has no offsets left, and expires.
            if case .groups(let groups) = readers {
                for name in groups.names(for: topics.names) { _ = try admin.operations.delete(name) }
            }
            return true
        } catch {
            if !(error is ExitCode) { complain("error: \(error)") }
            return false
        }
    }
}

extension Workload {
    private static let bufferBytes: Int = 32 << 20

    /// Kafka's default for a few producers. Many share that amount, so that memory stays bounded.
    static func bufferBytes(producers: Int) -> Int { producers <= 16 ? bufferBytes : bufferBytes / producers }

    init(
        _ topics: BenchTopics, _ producing: BenchProducing, _ consuming: BenchConsuming?,
        phases: BenchRun.Phases
    ) {
        self.init(
            kind: consuming == nil ? "produce" : "end-to-end", topics: topics, plan: producing.plan,
            phases: phases)
        usesNewTopics = topics.temporaryTopic
        var random = SeededGenerator(seed: 0)
        if producing.likeClient {
            values = (0..<plan.distinctValueCount).map { _ in
                producing.payload.fill(producing.recordSize.bytes, using: &random)
            }
        }
        readers = consuming.map(Readers.partitions) ?? .none
        options = producing.described + (consuming?.described ?? []) + phases.described
    }
}
