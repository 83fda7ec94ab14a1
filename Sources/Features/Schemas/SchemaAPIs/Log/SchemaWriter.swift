import BrokerRuntime
import Messages
import Partitions
import Records
import Replication
import Requests
import SchemaRegistry
import Vocabulary

/// Decides and appends the registry's changes, one at a time, on the leader of `_schemas`.
///
/// A change is appended only if it was decided on the whole log, in this leader epoch. So neither an uncommitted
/// record nor one of another registry can have taken its id.
final class SchemaWriter {
    struct Change: Sendable {
        /// Nil for `RegistryState.repairs`.
        let request: SchemaRegistryRequest?
        let permissions: SubjectPermissions?
        /// From the metadata that showed the topic as writable. This loop's may be older.
        var takeover: String?
        let deadline: Instant
        let callback: LoopCallback<Outcome>
    }

    enum Outcome: Sendable {
        case done(RegistryOutcome)
        case notAppended(String)
        /// It may still be committed.
        case inDoubt(RegistryOutcome, String)
    }

    private static let queuedMax: Int = 1000
    private static let commitMs: Int32 = 5000

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let follower: SchemaFollower
    private let shared: SharedSchemas
    /// The first is in progress.
    private var queue: [Change] = []

    init(loop: LoopEnvironment, writer: PartitionWriter, follower: SchemaFollower) {
        (self.loop, self.writer, self.follower, shared) = (loop, writer, follower, loop.registry.part())
    }

    func add(_ change: Change) {
        guard queue.count < Self.queuedMax else {
            return loop.post(change.callback.mail(.notAppended("too many changes are waiting")))
        }
        queue.append(change)
        if queue.count == 1 { decide() }
    }

    private func finish(_ outcome: Outcome) {
        loop.post(queue.removeFirst().callback.mail(outcome))
        if !queue.isEmpty { decide() }
    }

    private func decide() {
        let change = queue[0]
        follower.catchUp(
            LoopCallback(on: loop.id) { [unowned self] problem in
                if let problem = problem
                    ?? (loop.now < change.deadline ? nil : "earlier changes take too long")
                {
                    return finish(.notAppended(problem))
                }
                let snapshot = shared.current
                guard let request = change.request else {
                    return append(RegistryOutcome(repairing: snapshot.state), at: snapshot.position)
                }
                var state = snapshot.state
                let gap =
                    change.takeover.map { IDGap.leave(in: &state, after: $0, random: loop.random.next()) }
                    ?? []
                let call = shared.call(
                    request, on: SchemaSnapshot(state, at: snapshot.position), change.permissions)
                RegistryWork.run(call, on: loop) {
                    [unowned self] in append($0, after: gap, at: snapshot.position)
                }
            })
    }

    private func append(
        _ outcome: RegistryOutcome, after gap: [RegistryRecord] = [], at position: ReadSchemaLogRequest
    ) {
        if outcome.records.isEmpty { return finish(.done(outcome)) }
        guard let topic = loop.topology.topic(id: position.topicId), let partition = topic.partition(0) else {
            return finish(.notAppended("\(TopicName.schemas) has another leader"))
        }
        if let refusal = partition.refusalToWrite(inSyncMin: topic.config.minInSyncReplicas) {
            return finish(.notAppended(refusal.message))
        }
        guard partition.disk.standing != .full else {
            return finish(.notAppended("the log directory is full"))
        }
        guard partition.logEnd.value == position.offset else {
            return finish(.notAppended("\(topic.name) has uncommitted records"))
        }
        // One batch, so that a change is atomic.
        var builder = BatchBuilder()
        for record in gap + outcome.records {
            builder.append(
                timestamp: loop.turn.now.timestamp.milliseconds, key: record.key, value: record.value)
        }
        writer.commit(
            builder.finish(), to: partition, in: LeaderEpoch(position.leaderEpoch), timeoutMs: Self.commitMs
        ) { [unowned self] base, problem in
            // A producer on another loop can append between the check and the batch.
            let problem =
                problem
                ?? (base.value == position.offset ? nil : "another registry wrote at the same time")
            finish(problem.map { .inDoubt(outcome, $0) } ?? .done(outcome))
        }
    }
}
