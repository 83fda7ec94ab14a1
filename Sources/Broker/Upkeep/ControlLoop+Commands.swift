import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// The way of a command: to the quorum's leader, and back with what came of it; brought about here, answered.
extension ControlLoop {
    /// Has the controller decide a command, and calls `finish` once what came of it is committed and runs here.
    func submit(
        _ command: MetadataCommand, deadline: Instant? = nil, finish: @escaping (CommandOutcome) -> Void
    ) {
        if let failure = quorumFailure { return finish(.refused(Self.storageError(failure))) }
        let id = held.begin(HeldReply(deadline: deadline, finish: finish))
        emit(.post(.quorum(.request(.command(id: id, command)))))
    }

    /// Says of this broker what the controller must know, again as often as the leader is lost meanwhile, until the broker registers
    /// anew.
    /// - Parameter finish: called once it is committed.
    func insist(_ command: MetadataCommand, finish: @escaping () -> Void = {}) {
        let epoch = brokerEpoch
        submit(command) { [unowned self] outcome in
            if case .done = outcome { return finish() }
            guard case .refused(let error) = outcome, error.code == QuorumNews.noLeader.code,
                epoch == brokerEpoch,
                !isStopped
            else { return }
            insist(command, finish: finish)
        }
    }

    /// What the quorum has to tell.
    func heard(_ news: QuorumNews) {
        switch news {
        case .committed(let image, let records, let offset): committed(image, records, offset)
        case .replaced(let image): replaced(by: image)
        case .commandEnded(let id, let outcome): commandEnded(id, outcome)
        case .joined(let epoch, let image): joined(epoch: epoch, image)
        case .joinRefused(let error): joinRefused(error)
        case .leader(let id): broker.topology.update { $0.controller = id }
        case .adminEnded(let id, let result): broker.admin.ended(id, result)
        case .failed(let why): quorumFailed(why, Self.quorumFailureText(why))
        case .mustStop(let why): quorumFailed(why, why)
        }
    }

    private func committed(_ image: ClusterImage, _ records: [MetadataRecord], _ offset: Offset) {
        if startup == nil { countChanges(records) }
        self.image = image
        imageOffset = offset
        guard startup == nil else {
            for record in records { startup?.history.note(record) }
            return
        }
        broker.topology.update { $0.image = image }
        noteChanges(records)
        logReporter.note(records, in: image)
        confirmStorageIfUpgraded()
        reconcile()
        comeUp()
    }

    /// Too much has happened to be told one by one: everything is looked at.
    private func replaced(by image: ClusterImage) {
        self.image = image
        imageOffset = image.lastOffset + 1
        guard startup == nil else { return }
        broker.topology.update { $0.image = image }
        configure()
        // What is gone goes first: another may have its name.
        for id in running.keys.sorted() where image.topics[id] == nil { reconciling.add(id) }
        for id in image.topics.keys.sorted() { reconciling.add(id) }
        checkRoutes()
        logReporter.scan(image)
        confirmStorageIfUpgraded()
        reconcile()
        comeUp()
    }

    private func commandEnded(_ id: UInt64, _ outcome: MetadataOutcome) {
        guard let reply = held.take(id) else { return }  // Nobody waits any more.
        switch outcome {
        case .success(let result):
            let topics = topics(of: result).filter { !isSettled($0) }
            if topics.isEmpty { reply.end(.done(result)) } else { held.wait(reply, result, topics) }
        case .failure(let error): reply.end(.refused(error))
        }
    }

    /// The topics that a command changed.
    private func topics(of reply: MetadataReply) -> Set<TopicID> {
        switch reply {
        case .topicsCreated(let topics): Set(topics.filter { $0.error == nil }.map(\.id))
        case .topicsDeleted(let topics): Set(topics.filter { $0.error == nil }.map(\.id))
        case .partitionsCreated(let topics):
            Set(topics.filter { $0.error == nil }.compactMap { image.topicIDs[$0.topic] })
        case .configsAltered(let results):
            Set(
                results.filter { $0.error == nil && $0.resource.kind == .topic }.compactMap {
                    image.topicIDs[$0.resource.name]
                })
        case .done, .brokerRegistered, .producerIDsAllocated, .partitionsAltered, .directoriesSet, .partitionsAnswered: []
        }
    }

    func expireReplies() {
        for reply in held.takeExpired(at: now.instant) { reply.end(.timedOut) }
    }

    private func quorumFailed(_ why: String, _ message: String) {
        quorumFailure = why
        for reply in held.takeUnanswered() { reply.end(.refused(Self.storageError(why))) }
        // It would go on by metadata that grow old, and clients with it.
        emit(.failed(StartError(message)))
    }

    static func storageError(_ why: String) -> MetadataError {
        MetadataError(.kafkaStorageError, quorumFailureText(why))
    }

    /// A partition's file may have failed there, and not the metadata log's own.
    private static func quorumFailureText(_ why: String) -> String {
        "The log directory that holds the metadata log failed: \(why)"
    }
}
