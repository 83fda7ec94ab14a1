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

    /// Why a log with `count` producers cannot take another one.
    func refusal(count: Int, in partition: TopicPartition) -> String? {
        let isCrowded: Bool = count > Self.crowdedCount
        // A full table doubles, which must not take the room of the other logs.
        let growth: Int = isCrowded && count >= capacity ? capacity * Self.bytesPerProducer : 0
        let hasRoom: Bool =
            account.map { $0.hasRoom(isNew: isCrowded) && $0.bytes + growth < $0.limit } ?? true
        // A coordinator has admitted its producers already, and reloads its state if an append fails.
        guard
            count >= ProducerStates.countLimit || !hasRoom && count >= Self.guaranteedCount,
            !TopicName.isInternal(partition.topic)
        else { return nil }
        account?.noteRefusal()
        let limit: String =
            count >= ProducerStates.countLimit ? "the limit of" : "the broker's memory limit with"
        return
            "\(partition) has reached \(limit) \(count) recently active producers. Retry later, and reuse producers"
    }
}
