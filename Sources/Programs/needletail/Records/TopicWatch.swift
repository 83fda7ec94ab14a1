import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// Notices when the topic that `consume` reads is deleted or re-created. Only its id tells (KIP-516).
struct TopicWatch {
    let name: String
    private let follows: Bool
    private(set) var id: TopicID
    /// A broker with stale metadata may still report one of these.
    private var formerIDs: Set<TopicID> = []
    private var isMissing: Bool = false

    /// - Parameter follows: whether reading continues with a re-created topic.
    init(_ name: String, _ loop: ConsumeLoop, follows: Bool) {
        self.name = name
        self.follows = follows
        id = loop.view.topics[name]?.id ?? .zero
    }

    var wasRecreated: Bool { !formerIDs.isEmpty }

    /// Call it before taking records, which may have been fetched from the new topic at the old offsets.
    /// - Returns: whether the name belongs to a new topic now.
    mutating func update(from view: ClusterView) throws -> Bool {
        guard let topic = view.topics[name] else { return false }
        if topic.error == .unknownTopicOrPartition, follows, !isMissing {
            isMissing = true
            complain("warning: topic \(name) does not exist any more; waiting for it")
        }
        guard topic.error == .none, !topic.partitions.isEmpty, !formerIDs.contains(topic.id) else {
            return false
        }
        isMissing = false
        guard topic.id != id, topic.id != .zero else { return false }
        guard follows else {
            throw Failure.failed(
                "topic \(name) was deleted and re-created while it was read; run the command again")
        }
        complain("warning: topic \(name) was re-created; reading it from the beginning")
        formerIDs.insert(id)
        id = topic.id
        return true
    }
}

/// The same for all topics that `consume` reads.
struct TopicWatches {
    private var watches: [TopicWatch]

    init(_ loop: ConsumeLoop, follows: Bool) {
        watches = loop.topics.map { TopicWatch($0, loop, follows: follows) }
    }

    var ids: [String: TopicID] { watches.reduce(into: [:]) { $0[$1.name] = $1.id } }

    func wasRecreated(_ topic: String) -> Bool { watches.contains { $0.name == topic && $0.wasRecreated } }

    /// - Returns: the names that belong to a new topic now.
    mutating func update(from view: ClusterView) throws -> [String] {
        try watches.indices.compactMap { try watches[$0].update(from: view) ? watches[$0].name : nil }
    }
}
