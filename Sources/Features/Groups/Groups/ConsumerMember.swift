import Messages
import Vocabulary

/// A consumer in a group that the broker assigns (KIP-848).
struct ConsumerMember: GroupMember, Equatable, Sendable {
    /// How far it is on its way to what is meant for it. Kafka's numbers.
    enum State: Int8 {
        case stable = 0
        /// It has partitions that others are to get.
        case unrevoked = 1
        /// Others still have some that it is to get.
        case unreleased = 2
    }

    /// One that speaks the older protocol: it is served all the same.
    struct Classic: Equatable, Sendable {
        var sessionTimeoutMs: Int32
        var protocols: [JoinGroupRequest.JoinGroupRequestProtocol]

        static func == (a: Self, b: Self) -> Bool {
            a.sessionTimeoutMs == b.sessionTimeoutMs && a.protocols.elementsEqual(b.protocols) { $0.name.exact == $1.name.exact && $0.metadata == $1.metadata }
        }
    }

    // What it says of itself.
    let id: String
    var instanceID: String?
    var rackID: String?
    var clientID = ""
    var host = ""
    /// Sorted, each once.
    var topics: [ExactText] = []
    var pattern: ExactText?
    var rebalanceTimeoutMs: Int32 = -1
    var assignor: String?
    var classic: Classic?
    /// Set by its heartbeats, if there is an authorizer.
    var viewer: TopicViewer?

    // Where it is.
    /// -2: a static member that left for a while.
    var epoch: Int32 = 0
    var previousEpoch: Int32 = 0
    var state = State.stable
    var assigned = HeldPartitions()
    /// It is to let go of these.
    var revoking = HeldPartitions()

    static let awayEpoch: Int32 = -2

    init(id: String) { self.id = id }

    /// The same as a member with another id: a static one that restarted.
    init(id: String, from old: ConsumerMember) {
        self.init(id: id)
        (instanceID, rackID, clientID, host) = (old.instanceID, old.rackID, old.clientID, old.host)
        (topics, pattern, rebalanceTimeoutMs, assignor, classic) = (old.topics, old.pattern, old.rebalanceTimeoutMs, old.assignor, old.classic)
        (assigned, revoking, state) = (old.assigned, old.revoking, old.state)
    }

    func hasSameMetadata(as other: ConsumerMember) -> Bool {
        instanceID?.exact == other.instanceID?.exact && rackID?.exact == other.rackID?.exact && clientID.exact == other.clientID.exact
            && host == other.host && topics == other.topics
            && pattern == other.pattern && rebalanceTimeoutMs == other.rebalanceTimeoutMs && assignor?.exact == other.assignor?.exact && classic == other.classic
    }

    var name: String { "member \(instanceID.map { "\($0) (\(id))" } ?? id) of client \(clientID) at \(host.drop { $0 == "/" })" }
    var isClassic: Bool { classic != nil }
    var revocationTimeoutMs: Int32? { state == .unrevoked ? rebalanceTimeoutMs : nil }

    var byteCount: Int {
        topics.reduce(0) { $0 + $1.text.utf8.count + 16 } + [id, instanceID, rackID, pattern?.text].reduce(0) { $0 + ($1?.utf8.count ?? 0) }
            + (classic?.protocols.reduce(0) { $0 + $1.metadata.count + $1.name.utf8.count } ?? 0)
    }

    func hasSameAssignment(as other: ConsumerMember) -> Bool {
        epoch == other.epoch && previousEpoch == other.previousEpoch && state == other.state && assigned == other.assigned && revoking == other.revoking
    }
}
