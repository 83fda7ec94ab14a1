import Messages
import Vocabulary
import Wire

/// Gives each reader of a topic a consecutive range of its partitions.
struct RangeAssignor {
    static let name: String = "range"

    private let memberIDs: [String]
    /// Indexes into `memberIDs`, by topic.
    private var readers: [String: [Int]] = [:]

    /// - Parameter members: empty unless this member leads the group.
    init(_ members: [JoinGroupResponse.JoinGroupResponseMember]) {
        let members = members.sorted {
            ($0.groupInstanceId ?? $0.memberId).exact < ($1.groupInstanceId ?? $1.memberId).exact
        }
        memberIDs = members.map(\.memberId)
        for (index, member) in members.enumerated() where member.metadata.count >= 2 {
            // Later versions only append fields.
            var at = 2
            let topics = (try? ConsumerProtocolSubscription(member.metadata.span.bytes, &at, version: 0))?
                .topics
            for topic in Set(topics ?? []) { readers[topic, default: []].append(index) }
        }
    }

    var topics: [String] { readers.keys.sorted() }

    func assign(_ partitionCounts: [String: Int]) -> [SyncGroupRequest.SyncGroupRequestAssignment] {
        var shares = memberIDs.map { _ in ConsumerProtocolAssignment() }
        for (topic, indexes) in readers.sorted(by: { $0.key < $1.key }) {
            let (size, extra) = partitionCounts[topic, default: 0].quotientAndRemainder(
                dividingBy: indexes.count)
            for (rank, index) in indexes.enumerated() where size > 0 || rank < extra {
                let first = rank * size + min(rank, extra)
                let entry = ConsumerProtocolAssignment.TopicPartition(
                    topic: topic,
                    partitions: (first..<first + size + (rank < extra ? 1 : 0)).map { Int32($0) })
                shares[index].assignedPartitions.append(entry)
            }
        }
        return zip(memberIDs, shares).map { id, share in
            SyncGroupRequest.SyncGroupRequestAssignment(
                memberId: id, assignment: [0, 0] + share.encoded(version: 0))
        }
    }
}
