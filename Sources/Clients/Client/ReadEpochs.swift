import Vocabulary

/// The leader epochs of the batches that were read in a row from one partition.
///
/// A leader only reports where an epoch ends in its own log. After several unclean elections, the epoch may have ended
/// earlier in what was read, so a reader compares both, as a follower does (KIP-279).
struct ReadEpochs: Sendable {
    private static let countMax: Int = 64

    let topicID: TopicID?
    private var starts: [(epoch: Int32, offset: Offset)] = []
    private var end: Offset = -1

    init(topicID: TopicID?) { self.topicID = topicID }

    var latest: Int32? { starts.last?.epoch }

    func firstOffset(after epoch: Int32) -> Offset? { starts.first { $0.epoch > epoch }?.offset }

    mutating func add(_ epoch: Int32, from offset: Offset, to next: Offset) {
        if offset != end { move(to: offset) }
        end = next
        guard epoch > latest ?? -1 else { return }
        if starts.count == Self.countMax { starts.removeFirst() }
        starts.append((epoch, offset))
    }

    /// Forgets the batches from the offset on, or all of them if it leaves a gap.
    mutating func move(to offset: Offset) {
        starts = offset > end ? [] : starts.filter { $0.offset < offset }
        end = offset
    }
}
