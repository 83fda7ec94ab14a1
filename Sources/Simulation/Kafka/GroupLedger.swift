import Vocabulary

/// What the members of a group of consumers were told, and did: nobody gets what another still has, and no record is passed over.
package struct GroupLedger {
    private struct Owner {
        let member: String
        /// When it asked for the last answer that its coordinator gave it: so long before that it cannot be out.
        var heardAt: Instant
    }

    static let rule = "a group reads every record, and each partition has one consumer"
    /// After that a member that is silent is out.
    static let sessionMs: Int64 = 6000

    private var owners: [Int32: Owner] = [:]
    /// Behind the last record of those that have been read without a gap.
    private var readUpTo: [Int32: Int64] = [:]
    private(set) var committed: [Int32: Int64] = [:]

    /// - Returns: what is wrong, in words.
    mutating func given(_ partitions: some Sequence<Int32>, to member: String, askedAt: Instant, now: Instant) -> String? {
        for partition in partitions {
            if let owner = owners[partition], owner.member != member, now < owner.heardAt.adding(milliseconds: Self.sessionMs) {
                return "\(member) was assigned partition \(partition) before \(owner.member) released it"
            }
            owners[partition] = Owner(member: member, heardAt: askedAt)
        }
        return nil
    }

    /// It tells its coordinator that it has nothing but these any more.
    mutating func keeps(_ partitions: Set<Int32>, _ member: String) {
        for (partition, owner) in owners where owner.member == member && !partitions.contains(partition) { owners[partition] = nil }
    }

    mutating func heard(of member: String, at: Instant) {
        for partition in owners.keys where owners[partition]!.member == member { owners[partition]!.heardAt = at }
    }

    mutating func read(_ partition: Int32, _ offsets: Range<Int64>) -> String? {
        let end = readUpTo[partition] ?? 0
        if offsets.lowerBound > end { return "partition \(partition) skipped from offset \(end) to \(offsets.lowerBound)" }
        readUpTo[partition] = max(end, offsets.upperBound)
        return nil
    }

    mutating func committed(_ partition: Int32, _ offset: Int64) { committed[partition] = max(committed[partition] ?? 0, offset) }

    func isRead(_ partition: Int32, upTo end: Int64) -> Bool { readUpTo[partition] ?? 0 >= end }

    /// Everything has a reader that was heard of lately.
    func isShared(_ partitions: Int, now: Instant) -> Bool {
        (0..<Int32(partitions)).allSatisfy { partition in
            owners[partition].map { now < $0.heardAt.adding(milliseconds: 2000) } ?? false
        }
    }
}
