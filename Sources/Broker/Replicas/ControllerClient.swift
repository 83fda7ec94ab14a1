package import BrokerRuntime
import HashTreeCollections
package import Metadata

package import Vocabulary

/// Sends commands to the controller through the quorum loop, and completes each once it has taken effect here.
package final class ControllerClient: LoopService {
    /// For requests that create topics and have no timeout of their own.
    private static let autoCreationTimeoutMs: Int64 = 5000

    private let loop: ControlEnvironment
    private var unrecorded: [TopicIDPartition: LogRemovals] = [:]
    private var reportsInFlight: Int = 0
    private let topics: HostedTopics
    private var pending: HeldReplies = HeldReplies()
    /// Set once the metadata log is unusable.
    private var failure: MetadataError?

    package init(loop: ControlEnvironment, topics: HostedTopics) {
        self.loop = loop
        self.topics = topics
    }

    package var nextWake: Instant? { pending.nextDeadline }

    /// - Parameter completion: on success, called when the topics that the command changed are reconciled.
    package func submit(
        _ command: MetadataCommand, deadline: Instant? = nil, completion: @escaping (CommandOutcome) -> Void
    ) {
        if let failure { return completion(.refused(failure)) }
        let id = pending.begin(HeldReply(deadline: deadline, finish: completion))
        loop.post(.quorum(QuorumRequest.command(id: id, command)))
    }

    /// For this broker's own reports. Retries while there is no controller, until the broker registers again.
    /// - Parameter completion: called only if the command is committed.
    func submitWithRetry(_ command: MetadataCommand, completion: @escaping () -> Void = {}) {
        let epoch = loop.brokerEpoch
        submit(command) { [unowned self] outcome in
            if case .done = outcome { return completion() }
            if shouldRetry(after: outcome, epoch: epoch) { submitWithRetry(command, completion: completion) }
        }
    }

    /// - Parameter epoch: the broker epoch that the command was sent in.
    func shouldRetry(after outcome: CommandOutcome, epoch: Int64) -> Bool {
        outcome.error?.code == QuorumNews.noLeader.code && epoch == loop.brokerEpoch && !loop.isStopped
    }

    /// A deletion does not wait for its record, since it may be what frees the controller's disk. Each call also repeats
    /// what the metadata still lacks.
    /// - Parameter completion: called when that is committed, or after a second.
    package func report(
        _ reports: [(key: TopicIDPartition, removals: LogRemovals)], completion: @escaping () -> Void = {}
    ) {
        unrecorded.merge(reports.map { ($0.key, $0.removals) }) { $0.merging($1) }
        guard !unrecorded.isEmpty, loop.image.metadataVersion >= .safeDefaults else { return completion() }
        unrecorded = unrecorded.filter { key, removals in
            let recorded: LogRemovals = loop.image.remote.removals(key)
            return recorded.merging(removals) != recorded && loop.image.partitions[key] != nil
        }
        if unrecorded.isEmpty || reports.isEmpty && reportsInFlight > 0 { return completion() }
        let all: [(key: TopicIDPartition, removals: LogRemovals)] = unrecorded.sorted { $0.key < $1.key }.map
        { ($0, $1) }
        var pending: (() -> Void)? = completion
        for start in stride(from: 0, to: all.count, by: MetadataDecision.recordsPerBatchMax) {
            reportsInFlight += 1
            submit(.remote(.reportRemovals(Array(all[start...].prefix(MetadataDecision.recordsPerBatchMax)))))
            { [unowned self] _ in
                reportsInFlight -= 1
                if reportsInFlight == 0 { pending.take()?() }
            }
        }
        loop.after(ms: 1000) { pending.take()?() }
    }

    /// Tells the controller which log directories hold these replicas (KIP-858).
    func assign(_ directories: [DirectoryAssignment], completion: @escaping () -> Void = {}) {
        submitWithRetry(
            .setDirectories(loop.nodeID, epoch: loop.brokerEpoch, directories), completion: completion)
    }

    @_optimize(none)
    package func autoCreateTopics(_ names: [String], _ callback: LoopCallback<[ExactText: ErrorCode]>) {
        let missing = names.filter { loop.image.topicIDs[$0] == nil }
        if missing.isEmpty { return loop.post(callback.mail([:])) }
        submit(
            AutoCreation(loop.image, loop.broker.config).command(for: missing),
            deadline: loop.now.adding(milliseconds: Self.autoCreationTimeoutMs)
        ) { [loop] outcome in
            var errors: [ExactText: ErrorCode] = [:]
            if case .done(.topicsCreated(let created)) = outcome {
                for topic in created {
                    guard let error = topic.error else { continue }
                    errors[topic.name.exact] = error.code
                    guard TopicName.isInternal(topic.name), error.code != .topicAlreadyExists else {
                        continue
                    }
                    loop.log(
                        .warning, "Failed to create an internal topic.",
                        [("topic", topic.name), ("reason", error.message)])
                }
            }
            loop.post(callback.mail(errors))
        }
    }

    // MARK: - Events

    package func commandEnded(_ id: UInt64, _ outcome: MetadataOutcome) {
        // It may have timed out.
        guard let reply = pending.take(id) else { return }
        switch outcome {
        case .success(let result):
            let unsettled = changedTopics(result).filter { !topics.isSettled($0) }
            if unsettled.isEmpty { reply.end(.done(result)) } else { pending.wait(reply, result, unsettled) }
        case .failure(let error): reply.end(.refused(error))
        }
    }

    func topicReconciled(_ id: TopicID) {
        for (reply, result) in pending.takeReady(running: id) { reply.end(.done(result)) }
    }

    package func advance() { for reply in pending.takeExpired(at: loop.now) { reply.end(.timedOut) } }

    package func failAll(_ error: MetadataError) {
        failure = error
        for reply in pending.takeUnanswered() { reply.end(.refused(error)) }
    }

    @_optimize(none)
    private func changedTopics(_ reply: MetadataReply) -> Set<TopicID> {
        let ids = loop.image.topicIDs
        switch reply {
        case .topicsCreated(let topics): return Set(topics.filter { $0.error == nil }.map(\.id))
        case .topicsDeleted(let topics): return Set(topics.filter { $0.error == nil }.map(\.id))
        case .partitionsCreated(let topics):
            return Set(topics.filter { $0.error == nil }.compactMap { ids[$0.topic] })
        case .configsAltered(let results):
            return Set(
                results.filter { $0.error == nil && $0.resource.kind == .topic }.compactMap {
                    ids[$0.resource.name]
                })
        case .done, .brokerRegistered, .producerIDsAllocated, .partitionsAltered, .directoriesSet,
            .partitionsAnswered, .security:
            return []
        }
    }
}
