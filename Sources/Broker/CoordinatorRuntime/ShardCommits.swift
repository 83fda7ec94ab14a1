import BrokerRuntime
import Partitions
import Replication
import Requests
import Vocabulary

/// Waits until shards' records are committed, and has a shard reloaded if they cannot be.
final class ShardCommits {
    private static let responseTimeoutMs: Int32 = 5000

    private let writer: PartitionWriter
    private let reload: (ShardLog) -> Void

    init(writer: PartitionWriter, reload: @escaping (ShardLog) -> Void) {
        self.writer = writer
        self.reload = reload
    }

    func respond(_ reply: UntypedReply, _ response: EncodedResponse, after states: [ShardState]) {
        // The append failed, and the shard was unloaded.
        guard states.allSatisfy({ $0.log.isCurrent }) else { return reply.fail(.coordinatorNotAvailable) }
        if Canary.answersUncommitted.isChosen { return reply.send(response, ifTooLarge: .policyViolation) }
        afterCommit(of: states, timeoutMs: Self.responseTimeoutMs) { error in
            if let error { reply.fail(error) } else { reply.send(response, ifTooLarge: .policyViolation) }
        }
    }

    func afterCommit(of states: [ShardState], timeoutMs: Int32?, completion: @escaping (ErrorCode?) -> Void) {
        afterAppends(of: states, from: 0, timeoutMs: timeoutMs, completion: completion)
    }

    /// Records that wait for the disk have no offsets yet.
    private func afterAppends(
        of states: [ShardState], from start: Int, timeoutMs: Int32?,
        completion: @escaping (ErrorCode?) -> Void
    ) {
        guard let index = states[start...].firstIndex(where: { writer.isAppending(to: $0.log.partition) })
        else {
            return awaitCommit(of: states, timeoutMs: timeoutMs, completion: completion)
        }
        let log = states[index].log
        let barrier = QueuedAppend(in: log.epoch, timeoutMs: timeoutMs) {
            []
        } completion: { [unowned self] appended in
            for state in states where !state.log.isStillLed { reload(state.log) }
            guard appended.failure == nil, states.allSatisfy({ $0.log.isCurrent }) else {
                return completion(log.isStillLed ? .coordinatorNotAvailable : .notCoordinator)
            }
            afterAppends(of: states, from: index + 1, timeoutMs: timeoutMs, completion: completion)
        }
        writer.append(barrier, to: log.partition)
    }

    private func awaitCommit(
        of states: [ShardState], timeoutMs: Int32?, completion: @escaping (ErrorCode?) -> Void
    ) {
        var pending: [(log: ShardLog, end: Offset)] = []
        for state in states {
            let end = state.log.end(of: state.key)
            guard end > state.log.partition.highWatermark else { continue }
            if let known = pending.firstIndex(where: { $0.log === state.log }) {
                pending[known].end = max(pending[known].end, end)
            } else {
                pending.append((state.log, end))
            }
        }
        if pending.isEmpty { return completion(nil) }
        let waiter = CommitCallback { [unowned self, pending] failure in
            if failure?.code == .requestTimedOut { return completion(.coordinatorNotAvailable) }
            if let failure { reload(pending[failure.tag].log) }
            // In another leader epoch, the committed offsets may hold other records.
            for (log, _) in pending where !log.isStillLed { reload(log) }
            completion(pending.allSatisfy { $0.log.isCurrent } ? nil : .notCoordinator)
        }
        for (tag, (log, end)) in pending.enumerated() {
            writer.awaitCommit(on: log.partition, upTo: end, waiter, tag: tag)
        }
        if let timeoutMs { writer.setTimeout(of: waiter, milliseconds: timeoutMs) }
    }
}

/// Calls back once: at the first failure, or when everything is committed.
private final class CommitCallback: CommitWaiter {
    typealias Failure = (tag: Int, code: ErrorCode)

    var commitWait: CommitWait = CommitWait()
    private var completion: ((Failure?) -> Void)?

    init(_ completion: @escaping (Failure?) -> Void) { self.completion = completion }

    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) { completion.take()?((tag, code)) }
    func commitWaitEnded() { completion.take()?(nil) }
}
