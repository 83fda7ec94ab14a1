import Messages
import Metadata
import Vocabulary

/// The raw values are the types that ListGroups reports.
enum GroupType: String {
    case classic, consumer, share, streams
}

/// What a shard needs from a group of any type.
protocol Group: AnyObject {
    static var type: GroupType { get }

    init(_ id: String, _ desk: GroupDesk)

    var id: String { get }
    var stateName: String { get }
    var protocolType: String? { get }
    var isEmpty: Bool { get }
    /// Whether the group is removed once it has no offsets.
    var isIdle: Bool { get }

    /// Starts the timers, after the shard has loaded.
    func wake()
    /// Gives each member a full session timeout.
    func restartSessions()
    func sessionEnded(_ member: String)
    func rebalanceTimedOut(_ member: String)
    /// Writes tombstones for all its records.
    func forget()

    /// The offsets of such a topic neither expire nor can be deleted.
    func reads(_ topic: String) -> Bool
    func assignedTopics(in image: ClusterImage) -> Set<ExactText>
    /// Offsets are retained from this time or from their commit, whichever is later. Nil: the members'
    /// subscriptions are unknown, so no offset may be removed.
    var retentionStart: Timestamp? { get }
    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck
    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode?
}

/// The error for committing one partition, if any.
typealias CommitCheck = (_ topic: String, _ topicID: TopicID, _ partition: Int32) -> ErrorCode?

extension Group {
    var type: GroupType { Self.type }
    var protocolType: String? { Self.type.rawValue }
    var isIdle: Bool { isEmpty }

    /// A share group's positions are with the share coordinator.
    var storesOffsets: Bool { Self.type != .share }

    var listed: ListGroupsResponse.ListedGroup {
        ListGroupsResponse.ListedGroup(
            groupId: id, protocolType: protocolType ?? "", groupState: stateName,
            groupType: Self.type.rawValue)
    }
}

/// The error for a request about a group, with Kafka's message.
struct GroupRefusal: Error {
    let code: ErrorCode
    let message: String?

    init(_ code: ErrorCode, _ message: String? = nil) { (self.code, self.message) = (code, message) }

    static func require(_ holds: Bool, _ message: @autoclosure () -> String) throws(GroupRefusal) {
        if !holds { throw GroupRefusal(.invalidRequest, message()) }
    }

    static func unknownMember(_ member: String, of group: String) -> GroupRefusal {
        GroupRefusal(.unknownMemberId, "Member \(member) is not a member of group \(group).")
    }
}
