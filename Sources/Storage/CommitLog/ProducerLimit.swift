package import Vocabulary

/// One log's part of the memory that all producer tables of a broker share.
///
/// When it runs low, idle producers expire early. When it is full, new ones must wait, because forgetting an active
/// producer could duplicate its retry. Both affect the crowded logs first. A follower holds whatever its leader accepts.
package struct ProducerLimit {
    private static let crowdedCount: Int = 100
    /// Every log may have so many, however full the others are.
    private static let guaranteedCount: Int = 6
    /// A dictionary is at most three quarters full.
    private static let bytesPerProducer: Int = MemoryLayout<(Int64, ProducerState)>.stride * 4 / 3

    private let account: MemoryAccount?
    private var share: MemoryShare?
    private var capacity: Int = 0

    init(_ account: MemoryAccount?) { self.account = account }

    package static func expiresEarly(count: Int, _ account: MemoryAccount?) -> Bool {
        count > ProducerStates.countMax
            || (count > crowdedCount
                ? account?.isLow == true : count >= guaranteedCount && account?.hasRoom(isNew: true) == false)
    }

    func expiresEarly(count: Int) -> Bool { Self.expiresEarly(count: count, account) }

    mutating func charge(capacity: Int) {
        guard capacity != self.capacity else { return }
        (self.capacity, share) = (capacity, share ?? account.map(MemoryShare.init))
        share?.set(capacity * Self.bytesPerProducer)
    }

    /// Only a full table needs more memory. It doubles, which must not take the room of the other logs.
    private func hasRoom(count: Int) -> Bool {
        guard let account, count >= max(capacity, Self.guaranteedCount) else { return true }
        guard count > Self.crowdedCount else { return account.hasRoom(isNew: false) }
        return account.hasRoom(isNew: true)
            && account.bytes + capacity * Self.bytesPerProducer < account.limit
    }

    /// Why a log with `count` producers cannot take another one.
    func refusal(count: Int, in partition: TopicPartition) -> String? {
        // A coordinator has admitted its producers already, and reloads its state if an append fails.
        guard
            count >= ProducerStates.countLimit || !hasRoom(count: count),
            !TopicName.isInternal(partition.topic)
        else { return nil }
        account?.noteRefusal()
        let limit: String =
            count >= ProducerStates.countLimit ? "the limit of" : "the broker's memory limit with"
        return
            "\(partition) has reached \(limit) \(count) recently active producers. Retry later, and reuse producers"
    }
}
