import Coordinators
import Vocabulary

/// A group that the broker assigns: a consumer, share or streams group.
///
/// Stored state changes in `apply`, both while loading and while running, so the next coordinator loads the same.
protocol AssignedGroup: Group {
    associatedtype Member: GroupMember
    associatedtype Record: GroupRecord

    var desk: GroupDesk { get }
    var members: Membership<Member> { get }

    func apply(_ record: Record)
    /// Updates the group's own indexes.
    func memberChanged(from old: Member?, to new: Member?)
    func epochRecord(_ epoch: Int32) -> Record
    func sessionTimeoutMs(of member: Member) -> Int32
    /// - Parameter cause: what the member did, such as "left".
    func remove(_ memberID: String, because cause: String)
}

extension AssignedGroup {
    var epoch: Int32 { members.epoch }
    var targetEpoch: Int32 { members.targetEpoch }
    var isEmpty: Bool { members.count == 0 }
    var retentionStart: Timestamp? { isEmpty ? members.emptySince : 0 }

    func write(_ records: Record...) {
        for record in records {
            desk.records.append(record.encoded(group: id))
            apply(record)
        }
    }

    func raiseEpoch(because cause: String) {
        write(epochRecord(epoch % .max + 1))
        desk.note(id, epoch, cause)
    }

    // MARK: - Members

    func apply(_ member: Member?, as memberID: String) {
        memberChanged(from: members.replace(memberID, with: member), to: member)
    }

    /// Creates the member if necessary: after compaction, any of its records can be its first.
    func apply(to memberID: String, _ change: (inout Member) -> Void) {
        var member = members[memberID] ?? Member(id: memberID)
        change(&member)
        apply(member, as: memberID)
    }

    func remove(_ memberID: String, because cause: String) {
        guard let member = members[memberID] else { return }
        erase(member)
        raiseEpoch(because: "\(member.name) \(cause)")
    }

    /// Deletes the member's records and timers, without a rebalance.
    func erase(_ member: Member) {
        for tombstone in Record.tombstones(of: member.id) { write(tombstone) }
        invariant(members[member.id] == nil, "its tombstones remove a member")
        desk.deadlines.cancel(.session(group: id.exact, member: member.id.exact))
        setRebalanceTimer(of: member, inMs: nil)
    }

    // MARK: - Timers

    func wake() { startMemberTimers() }
    func restartSessions() { for member in members.sorted { restartSession(of: member) } }
    func sessionEnded(_ member: String) { remove(member, because: Rebalance.sessionTimeout) }
    func rebalanceTimedOut(_ member: String) { remove(member, because: Rebalance.rebalanceTimeout) }

    func startMemberTimers() {
        restartSessions()
        for member in members.sorted { setRebalanceTimer(of: member, inMs: member.revocationTimeoutMs) }
    }

    func restartSession(of member: Member) {
        desk.set(.session(group: id.exact, member: member.id.exact), inMs: sessionTimeoutMs(of: member))
    }

    /// - Parameter timeoutMs: nil cancels the timer.
    func setRebalanceTimer(of member: Member, inMs timeoutMs: Int32?, restarts: Bool = true) {
        let timer = GroupTimer.rebalance(group: id.exact, member: member.id.exact)
        guard let timeoutMs else { return desk.deadlines.cancel(timer) }
        if restarts || !desk.deadlines.isSet(timer) { desk.set(timer, inMs: timeoutMs) }
    }
}
