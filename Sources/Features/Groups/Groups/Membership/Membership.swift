import Messages
import Vocabulary

protocol GroupMember {
    init(id: String)

    var id: String { get }
    /// Set for a static member (KIP-345).
    var instanceID: String? { get }
    /// Names it in the cause of a rebalance.
    var name: String { get }
    var epoch: Int32 { get }
    var previousEpoch: Int32 { get }
    /// Nil unless it has to revoke a part of its assignment.
    var revocationTimeoutMs: Int32? { get }
    /// Its share of the shard's memory limit.
    var byteCount: Int { get }
    /// Whether it speaks the classic protocol, whose requests have other versions and errors.
    var isClassic: Bool { get }
}

extension GroupMember {
    var isClassic: Bool { false }
}

/// The members and epochs of an `AssignedGroup`, and the checks of a request against them.
final class Membership<Member: GroupMember> {
    /// Rises with each change of members, subscriptions or topics.
    private(set) var epoch: Int32
    /// The group epoch of the target assignment. A member takes this epoch once it has nothing left to revoke.
    private(set) var targetEpoch: Int32
    private(set) var emptySince: Timestamp

    private let type: GroupType
    private let groupID: String
    private let desk: GroupDesk
    private var members: [ExactText: Member] = [:]
    private var idsByInstance: [ExactText: ExactText] = [:]

    init(_ type: GroupType, _ groupID: String, _ desk: GroupDesk, epoch: Int32) {
        (self.type, self.groupID, self.desk) = (type, groupID, desk)
        (self.epoch, targetEpoch, emptySince) = (epoch, epoch, desk.now.timestamp)
    }

    deinit { for member in members.values { account(for: member, sign: -1) } }

    var count: Int { members.count }
    var values: Dictionary<ExactText, Member>.Values { members.values }
    var sorted: [Member] { members.values.sorted { $0.id.exact < $1.id.exact } }

    subscript(id: String) -> Member? { members[id] }
    subscript(instance instance: String?) -> Member? {
        instance.flatMap { idsByInstance[$0] }.flatMap { members[$0] }
    }

    // MARK: - Changes

    /// The epoch's record dates the last member's departure, once compaction has removed that member's tombstones.
    func apply(epoch: Int32) { (self.epoch, emptySince) = (epoch, desk.now.timestamp) }
    func apply(targetEpoch: Int32) { self.targetEpoch = targetEpoch }

    /// - Returns: the member's previous state.
    func replace(_ id: String, with new: Member?) -> Member? {
        invariant(new == nil || new?.id.exact == id.exact, "a member is stored under its own id")
        let old = exchange(&members[id.exact], with: new)
        if let old {
            account(for: old, sign: -1)
            if let instance = old.instanceID, idsByInstance[instance] == id.exact {
                idsByInstance[instance] = nil
            }
            if members.isEmpty { emptySince = desk.now.timestamp }
        }
        if let new {
            account(for: new, sign: 1)
            if let instance = new.instanceID { idsByInstance[instance] = id.exact }
        }
        return old
    }

    /// For fields that are neither stored nor indexed.
    func annotate(_ id: String, _ change: (inout Member) -> Void) {
        guard let index = members.index(forKey: id.exact) else {
            invariantFailed("the member was not admitted")
        }
        change(&members.values[index])
    }

    private func account(for member: Member, sign: Int) {
        desk.metadataBytes += sign * member.byteCount
        // A share group's heartbeat interval does not adapt to the number of members.
        if type != .share { desk.consumerCount += sign }
    }

    // MARK: - Checks

    /// The sender of a request. If it names an instance, that must be its own.
    func existing(_ id: String, instance: String? = nil) throws(GroupRefusal) -> Member {
        guard let instance else {
            guard let member = members[id] else { throw .unknownMember(id, of: groupID) }
            return member
        }
        guard let owner = self[instance: instance] else {
            throw GroupRefusal(.unknownMemberId, "Instance id \(instance) is unknown.")
        }
        if owner.id.exact == id.exact { return owner }
        throw GroupRefusal(
            .fencedInstanceId,
            "Static member \(id) with instance id \(instance) was fenced by member \(owner.id).")
    }

    /// Joining and leaving are never fenced. The previous epoch means that a response was lost.
    /// - Parameter mayRetry: whether the member uses nothing but its current assignment.
    func checkEpoch(_ sent: Int32, of member: Member, mayRetry: () -> Bool = { true }) throws(GroupRefusal) {
        if sent <= 0 || sent == member.epoch || sent == member.previousEpoch && mayRetry() { return }
        throw GroupRefusal(
            .fencedMemberEpoch,
            "The \(type.rawValue) group member has a \(sent < member.epoch ? "smaller" : "greater") member epoch (\(sent)) "
                + "than the one known by the group coordinator (\(member.epoch)). "
                + "The member must abandon all its partitions and rejoin.")
    }

    /// Checks the sender of an offset commit or fetch.
    ///
    /// - Parameter heldSince: the epoch in which the member got the partition, if it has not revoked it yet. A commit
    ///   may carry any epoch from then on, so that a rebalance aborts no transaction (KIP-1251).
    func offsetError(
        from id: String, epoch sent: Int32, version: Int16, heldSince: (Member) -> Int32? = { _ in nil }
    ) -> ErrorCode? {
        guard let member = members[id] else { return sent < 0 && members.isEmpty ? nil : .unknownMemberId }
        if version < 9, !member.isClassic { return .unsupportedVersion }
        if sent == member.epoch || sent < member.epoch && heldSince(member) ?? .max <= sent { return nil }
        return member.isClassic ? .illegalGeneration : .staleMemberEpoch
    }

    func checkCapacity(for id: String, instance: String? = nil, sizeMax: Int) throws(GroupRefusal) {
        if count < sizeMax || members[id] != nil || self[instance: instance] != nil { return }
        throw GroupRefusal(
            .groupMaxSizeReached,
            "The \(type.rawValue) group has reached its maximum capacity of \(sizeMax) members.")
    }
}
