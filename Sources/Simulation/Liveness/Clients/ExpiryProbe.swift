import Messages
import Vocabulary

/// Keeps leaving idle groups or transactional ids at one coordinator, and finally requires that all still exist.
final class ExpiryProbe: ClientDriver {
    private static let offset: Int64 = 1

    private let kind: CoordinatorConnection.Kind
    private let keys: CoordinatorKeys
    private let topic: String
    private let router: StickyRouter
    /// All keys have the same coordinator, so one lookup serves them all.
    private let coordinator: StickyRouter.Target
    private var stored: [(key: String, atMs: Int64)] = []
    private var isAuditing = false

    init(_ kind: CoordinatorConnection.Kind, keys: CoordinatorKeys, topic: String) {
        (self.kind, self.keys, self.topic) = (kind, keys, topic)
        router = StickyRouter(topic: topic, meter: nil)
        coordinator = .coordinator(kind, key: keys.key(prefix: "idle"))
    }

    var pauseMs: Int { router.pauseMs(usually: isAuditing ? 10 : 1000) }
    var isAudited: Bool { isAuditing && stored.isEmpty }

    func beginAudit() { isAuditing = true }

    func act(as client: KafkaClient) {
        if !isAuditing { return store(keys.key(prefix: "idle-\(stored.count)"), client) }
        guard let (key, atMs) = stored.last else { return }
        lookUp(key, client) { [self, world = client.world] exists in
            stored.removeLast()
            if exists { return }
            let subject = kind == .group ? "committed offsets" : "transactional ids"
            world.fail(
                "\(subject) are kept for their retention time", "\(key), stored at \(atMs) ms, is gone")
        }
    }

    private func store(_ key: String, _ client: KafkaClient) {
        let entry = (key, client.world.now.nanoseconds / 1_000_000)
        switch kind {
        case .group:
            router.send(
                OffsetCommitRequest(group: key, topic: topic, partition: 0, offset: Self.offset), version: 9,
                to: coordinator, client, errorCode: \.topics.first?.partitions.first?.errorCode
            ) { [self] _, error in
                if error == .none { stored.append(entry) }
            }
        case .transaction:
            let request = InitProducerIdRequest(transactionalId: key, transactionTimeoutMs: 60_000)
            router.send(request, version: 4, to: coordinator, client, errorCode: \.errorCode) {
                [self] _, error in
                if error == .none { stored.append(entry) }
            }
        }
    }

    private func lookUp(_ key: String, _ client: KafkaClient, result: @escaping (_ exists: Bool) -> Void) {
        switch kind {
        case .group:
            let request = OffsetFetchRequest(group: key)
            router.send(request, version: 9, to: coordinator, client, errorCode: \.groups.first?.errorCode) {
                response, error in
                guard error == .none || error == .groupIdNotFound else { return }
                result(response.groups.first?.topics.first?.partitions.first?.committedOffset == Self.offset)
            }
        case .transaction:
            let request = DescribeTransactionsRequest(transactionalIds: [key])
            router.send(
                request, version: 0, to: coordinator, client, errorCode: \.transactionStates.first?.errorCode
            ) { _, error in
                if error == .none || error == .transactionalIdNotFound { result(error == .none) }
            }
        }
    }
}
