import Coordinators
import HashTreeCollections
import Messages
import Metadata
package import Vocabulary

/// What waits for a time.
enum GroupTimer: Hashable {
    /// A member was not heard of.
    case session(group: ExactText, member: ExactText)
    /// An id was given, and nobody came with it.
    case idUnused(group: ExactText, member: ExactText)
    /// The members had time to join again.
    case joined(group: ExactText)
    /// And to ask for what they were assigned.
    case synced(group: ExactText)
    /// A member of a group that the broker assigns is to let go of something, to join again, or to ask for its assignment.
    case rebalance(group: ExactText, member: ExactText)
    /// What regular expressions mean is to be looked up.
    case patterns(group: ExactText)
    /// Offsets and groups that are old.
    case retention
}

/// Why the partitions of a group are shared out anew.
package struct Rebalance: Sendable, Equatable {
    package let group: String
    /// Or generation.
    package let epoch: Int32
    package fileprivate(set) var cause: String
    package let at: Timestamp

    static let sessionTimeout: String = "sent no heartbeat within the session timeout"
    static let rebalanceTimeout: String = "exceeded the rebalance timeout"
}

/// What the groups of a shard share: time, chance, timers, and what is to leave.
final class GroupDesk {
    var settings: GroupSettings
    var now: Moment
    var deadlines = Deadlines<GroupTimer>()
    var records: [CoordinatorRecord] = []
    var answers: [CoordinatorAnswer<GroupResponse>] = []
    /// Those that nobody has been told of yet.
    var news: [Rebalance] = []
    /// The last ones of each group.
    private(set) var history: [ExactText: [Rebalance]] = [:]
    /// Some groups have settings of their own.
    var image = ClusterImage()
    /// The ids of consumer groups that have other spellings.
    var consumerGroupSpellings: [EquivalentName: ExactText] = [:]
    /// What members say of themselves, of all groups: kept for as long as they are there, so it has a bound.
    var metadataBytes = 0
    /// Topologies outlive their members, so they have a limit of their own and cannot keep other groups from joining.
    var topologyBytes: Int = 0
    /// See `DepartedProcesses`.
    var departedTaskCount: Int = 0
    /// Members of groups that the broker assigns.
    var consumerCount = 0
    private var chance: SeededGenerator
    private var hasRefusedMembers = false
    private let memory: MemoryShare

    static let metadataBytesMax = 32 << 20
    static let topologyBytesMax: Int = 16 << 20
    static let memberBytesMax = 1 << 20
    /// How many protocols a member may know; each is looked at with each request.
    static let protocolsMax = 100
    /// What a group takes without its name and members, or an id that nobody uses yet.
    static let groupBytes = 200

    /// What `metadataBytes` leaves out: the tables of a group, and those of a member.
    private static let overhead: (group: Int, member: Int) = (1500, 2000)

    init(_ settings: GroupSettings, memory: MemoryAccount = MemoryAccount(), now: Moment, seed: UInt64) {
        self.memory = MemoryShare(of: memory)
        self.settings = settings
        self.now = now
        chance = SeededGenerator(seed: seed)
    }

    @inline(never)
    func answer(_ caller: Caller, _ response: JoinGroupResponse) { answers.append(CoordinatorAnswer(caller: caller, message: .join(response))) }
    func answer(_ caller: Caller, _ response: SyncGroupResponse) { answers.append(CoordinatorAnswer(caller: caller, message: .sync(response))) }

    @inline(never)
    func set(_ timer: GroupTimer, inMs: Int32) { deadlines.set(timer, at: now.instant.adding(milliseconds: Int64(inMs))) }

    /// Memory is freed as other members leave, so this refusal is retriable. GROUP_MAX_SIZE_REACHED would stop the consumer.
    func refusal(toAdd byteCount: Int, topologyBytes added: Int = 0, isNewGroup: Bool = false) -> ErrorCode? {
        if max(byteCount, added) <= 0 || memory.total.hasRoom(isNew: isNewGroup),
            byteCount <= 0 || metadataBytes + byteCount <= Self.metadataBytesMax, added <= 0 || topologyBytes + added <= Self.topologyBytesMax { return nil }
        hasRefusedMembers = true
        memory.total.noteRefusal()
        return .coordinatorNotAvailable
    }

    /// Each member has a timer. `OffsetStore` counts the groups that have offsets.
    func chargeMemory(groupsWithoutOffsets count: Int) {
        memory.set(metadataBytes + topologyBytes + count * Self.overhead.group + max(0, deadlines.count - 1) * Self.overhead.member)
    }

    func takeMembersRefused() -> Bool {
        defer { hasRefusedMembers = false }
        return hasRefusedMembers
    }

    /// As Kafka makes them: the client's name for itself, and what nobody else has.
    @inline(never)
    func newMemberID(_ prefix: String) -> String { "\(prefix)-\(UUID128(high: chance.next(), low: chance.next()))" }

    func randomEpoch() -> Int32 { Int32.random(in: 1 ... .max, using: &chance) }

    private static let historyMax = 10

    /// Another reason for the rebalance that was noted last: it is told once.
    func noteMore(_ group: String, _ cause: String) {
        guard var noted = history[group]?.popLast() else { return }
        if noted.cause.utf8.count < Self.causeMax, !noted.cause.contains(cause) { noted.cause += "; " + cause }
        history[group]!.append(noted)
    }

    private static let causeMax = 500

    func note(_ group: String, _ epoch: Int32, _ cause: String) {
        let rebalance = Rebalance(group: group, epoch: epoch, cause: cause, at: now.timestamp)
        news.append(rebalance)
        history[group, default: []].append(rebalance)
        if history[group]!.count > Self.historyMax { history[group]!.removeFirst() }
    }

    func forgetHistory(of group: String) { history[group] = nil }

    /// Members learn what to let go of when they are next heard of: the sooner, the quicker partitions change hands. Where there are few, that costs nothing.
    func heartbeatIntervalMs(of group: String, isSettled: Bool) -> Int32 {
        // A group with an interval of its own gets that.
        image.number(GroupProperties.consumerHeartbeatIntervalMs, ofGroup: group) ?? adaptiveIntervalMs(atMost: settings.consumer.heartbeatIntervalMs, isSettled: isSettled)
    }

    func adaptiveIntervalMs(atMost most: Int32, isSettled: Bool) -> Int32 {
        let least = settings.consumer.heartbeatIntervalMinMs
        return min(most, max(least, Int32(clamping: consumerCount * (isSettled ? Self.heartbeatMsPerMember : Self.urgentMsPerMember))))
    }

    /// So a shard hears of 50 members a second at most, while nothing changes.
    private static let heartbeatMsPerMember = 20
    private static let urgentMsPerMember = 2

    func shareSettings(of group: String) -> ShareGroupSettings {
        var found = settings.share
        if let ms = image.number(GroupProperties.shareSessionTimeoutMs, ofGroup: group) { found.sessionTimeoutMs = ms }
        if let ms = image.number(GroupProperties.shareHeartbeatIntervalMs, ofGroup: group) { found.heartbeatIntervalMs = ms }
        return found
    }

    func consumerSettings(of group: String) -> ConsumerGroupSettings {
        var found = settings.consumer
        if let ms = image.number(GroupProperties.consumerSessionTimeoutMs, ofGroup: group) { found.sessionTimeoutMs = ms }
        if let ms = image.number(GroupProperties.consumerHeartbeatIntervalMs, ofGroup: group) { found.heartbeatIntervalMs = ms }
        if let ms = image.number(GroupProperties.consumerAssignmentIntervalMs, ofGroup: group) { found.assignmentIntervalMs = ms }
        return found
    }
}
