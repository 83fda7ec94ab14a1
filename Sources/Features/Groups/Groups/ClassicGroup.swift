import Coordinators
import Messages
import Vocabulary
import Wire

/// A group whose members share out the work themselves: one of them, the leader, is told who is there, and says who gets what.
///
///     empty -> preparing -> completing -> stable
///       ^         ^             |           |
///       |         +-------------+-----------+    somebody comes, leaves, or wants something else
///       +------ when nobody is left
///
/// A generation is one round of that. Source: Kafka's group membership protocol, KIP-62, 134, 345, 394.
final class ClassicGroup {
    enum State: String {
        case empty = "Empty"
        case preparing = "PreparingRebalance"
        case completing = "CompletingRebalance"
        case stable = "Stable"
    }

    let id: String
    let desk: GroupDesk
    var state = State.empty
    var generation: Int32 = 0
    /// What kind of work it is: `consumer`, `connect`. Nil while only offsets are stored in its name.
    var protocolType: String?
    /// How the work is shared out, by the members' vote.
    var protocolName: String?
    var leader: String?
    var members: [ExactText: ClassicMember] = [:]
    /// Member ids by their instances (KIP-345).
    var instances: [ExactText: String] = [:]
    /// Ids that were given and not used yet (KIP-394).
    var unusedIDs: Set<ExactText> = []
    /// How many members know each protocol.
    private var protocolCounts: [ExactText: Int] = [:]
    /// Members that wait for the others to join.
    var joiningCount = 0
    /// A new group waits for more members: so long at most, and longer while some come.
    var delayLeftMs: Int32?
    var hasGrown = false
    var lastOrder: UInt64 = 0
    /// As its members said in that generation; nil: in a form that nobody knows.
    private var topicsRead: (generation: Int32, topics: Set<ExactText>?)?
    /// Since when nobody is in it, or it was last written down.
    var emptySince: Timestamp

    init(_ id: String, _ desk: GroupDesk) {
        self.id = id
        self.desk = desk
        emptySince = desk.now.timestamp
    }

    /// One that only stores offsets is counted with those.
    private var isCounted = false

    /// Somebody is in it, or may come.
    func countName() {
        if isCounted { return }
        isCounted = true
        desk.metadataBytes += id.utf8.count + GroupDesk.groupBytes
    }

    /// However it came to an end: replaced by what was written later, dropped, or turned into another kind.
    deinit {
        if isCounted { desk.metadataBytes -= id.utf8.count + GroupDesk.groupBytes }
        for unused in unusedIDs { desk.metadataBytes -= unused.text.utf8.count + GroupDesk.groupBytes }
        for member in members.values { desk.metadataBytes -= member.metadataBytes }
    }

    // MARK: - Members

    func add(_ member: ClassicMember) {
        invariant(members[member.id] == nil, "\(member.id) is in group \(id) already")
        countName()
        members[member.id] = member
        if let instance = member.instanceID { instances[instance] = member.id }
        count(member.protocols, by: 1)
        desk.metadataBytes += member.metadataBytes
        topicsRead = nil
        if member.joining != nil { joiningCount += 1 }
        if leader == nil { leader = member.id }
    }

    /// What it waited for is the caller's to answer.
    @discardableResult
    func remove(_ id: String) -> ClassicMember? {
        guard let member = members.removeValue(forKey: id.exact) else { return nil }
        if let instance = member.instanceID, instances[instance]?.exact == id.exact { instances[instance] = nil }
        count(member.protocols, by: -1)
        desk.metadataBytes -= member.metadataBytes
        topicsRead = nil
        if member.joining != nil { joiningCount -= 1 }
        desk.deadlines.cancel(.session(group: self.id.exact, member: id.exact))
        // The next round chooses another.
        if leader?.exact == id.exact { leader = nil }
        return member
    }

    func setProtocols(_ protocols: [JoinGroupRequest.JoinGroupRequestProtocol], of id: String) {
        count(members[id]!.protocols, by: -1)
        count(protocols, by: 1)
        desk.metadataBytes -= members[id]!.metadataBytes
        members[id]!.protocols = protocols
        desk.metadataBytes += members[id]!.metadataBytes
        topicsRead = nil
    }

    private func count(_ protocols: [JoinGroupRequest.JoinGroupRequestProtocol], by difference: Int) {
        for name in Set(protocols.map(\.name.exact)) {
            let count = protocolCounts[name, default: 0] + difference
            protocolCounts[name] = count == 0 ? nil : count
        }
    }

    func membersInOrder() -> [ClassicMember] { members.values.sorted { $0.order < $1.order } }

    // MARK: - Protocols

    /// Whether who knows these protocols can work with the others.
    func takes(type: String, _ protocols: [JoinGroupRequest.JoinGroupRequestProtocol]) -> Bool {
        if members.isEmpty { return !type.isEmpty && !protocols.isEmpty }
        return protocolType?.exact == type.exact && protocols.contains { protocolCounts[$0.name] == members.count }
    }

    /// Each member votes for the first that it likes of those that all know.
    func selectProtocol() -> String {
        var votes: [ExactText: Int] = [:]
        for member in members.values {
            guard let choice = member.protocols.first(where: { protocolCounts[$0.name] == members.count }) else {
                invariantFailed("the members of group \(id) have no protocol in common")
            }
            votes[choice.name, default: 0] += 1
        }
        return votes.max { ($0.value, $1.key) < ($1.value, $0.key) }!.key.text
    }

    // MARK: - Looks

    var usesConsumerProtocol: Bool { protocolType == "consumer" }

    /// Whether its consumers read the topic. Where that cannot be told, as while they join anew, they do.
    func reads(_ topic: String) -> Bool {
        guard usesConsumerProtocol, !members.isEmpty else { return false }
        guard state == .stable, let name = protocolName else { return true }
        if topicsRead?.generation != generation {
            var topics: Set<ExactText>? = []
            for member in members.values {
                guard let found = ConsumerSubscription.topics(in: member.metadata(for: name)) else {
                    topics = nil
                    break
                }
                topics!.formUnion(found.map(\.exact))
            }
            topicsRead = (generation, topics)
        }
        return topicsRead?.topics?.contains(topic.exact) ?? true
    }

    /// - Parameter version: of DescribeGroups.
    func described() -> DescribeGroupsResponse.DescribedGroup {
        var found = DescribeGroupsResponse.DescribedGroup(
            groupId: id, groupState: state.rawValue, protocolType: protocolType ?? "")
        let name = state == .stable ? protocolName : nil
        found.protocolData = name ?? ""
        found.members = membersInOrder().map { member in
            .init(
                memberId: member.id, groupInstanceId: member.instanceID, clientId: member.clientID,
                clientHost: member.host, memberMetadata: name.map { member.metadata(for: $0) } ?? [],
                memberAssignment: member.assignment)
        }
        return found
    }

    // MARK: - What is kept of it

    /// As it stands, for whoever coordinates it next.
    func save() {
        var value = GroupMetadataValue(
            protocolType: protocolType ?? "", generation: generation, protocol: protocolName, leader: leader,
            currentStateTimestamp: desk.now.timestamp.milliseconds)
        value.members = membersInOrder().map { member in
            .init(
                memberId: member.id, groupInstanceId: member.instanceID, clientId: member.clientID,
                clientHost: member.host, rebalanceTimeout: member.rebalanceTimeoutMs,
                sessionTimeout: member.sessionTimeoutMs,
                subscription: protocolName.map { member.metadata(for: $0) } ?? [],
                assignment: member.assignment)
        }
        desk.records.append(CoordinatorRecord(GroupMetadataKey.recordType, key, value, version: 3))
    }

    func forget() { desk.records.append(CoordinatorRecord(GroupMetadataKey.recordType, key, nil)) }

    private var key: GroupMetadataKey {
        GroupMetadataKey(group: id)
    }

    /// As an earlier coordinator left it. Its members have a whole session to be heard of.
    convenience init(_ id: String, _ value: GroupMetadataValue, _ desk: GroupDesk) {
        self.init(id, desk)
        countName()
        generation = value.generation
        protocolType = value.protocolType.isEmpty ? nil : value.protocolType
        protocolName = value.protocol
        if value.currentStateTimestamp >= 0 { emptySince = Timestamp(milliseconds: value.currentStateTimestamp) }
        // What is written there was decided once: nothing of it stops the process that reads it.
        for stored in value.members where members[stored.memberId] == nil {
            let wish = JoinGroupRequest.JoinGroupRequestProtocol(
                name: value.protocol ?? "", metadata: stored.subscription)
            lastOrder += 1
            add(
                ClassicMember(
                    id: stored.memberId, instanceID: stored.groupInstanceId, clientID: stored.clientId, host: stored.clientHost,
                    sessionTimeoutMs: stored.sessionTimeout,
                    rebalanceTimeoutMs: stored.rebalanceTimeout < 0 ? stored.sessionTimeout : stored.rebalanceTimeout,
                    protocols: [wish], assignment: stored.assignment, order: lastOrder, isNew: false))
        }
        leader = value.leader
        state = members.isEmpty ? .empty : .stable
    }

    /// Its timers begin: this broker coordinates it now.
    func wake() {
        for member in membersInOrder() { desk.set(.session(group: id.exact, member: member.id.exact), inMs: member.sessionTimeoutMs) }
    }
}
