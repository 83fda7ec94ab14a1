import Coordinators
import Messages
import Vocabulary

/// A consumer, or another worker, in a classic group.
struct ClassicMember {
    let id: String
    /// Set: it keeps its place when it restarts (KIP-345).
    let instanceID: String?
    var clientID: String
    var host: String
    var sessionTimeoutMs: Int32
    var rebalanceTimeoutMs: Int32
    /// In the order of its preference.
    var protocols: [JoinGroupRequest.JoinGroupRequestProtocol]
    var assignment: [UInt8] = []
    /// The leader is told of members in the order in which they came.
    let order: UInt64
    /// It was never told that it is in.
    var isNew = true
    /// As the broker called it while it assigned the group: it works on with that, and commits, until it has joined again.
    var earlierGeneration: Int32?
    /// It has not asked for this generation's assignment.
    var owesSync = false
    /// Its JoinGroup and SyncGroup that wait for an answer.
    var joining: Caller?
    var syncing: Caller?

    var metadataBytes: Int { protocols.reduce(id.utf8.count + (instanceID?.utf8.count ?? 0)) { $0 + $1.metadata.count + $1.name.utf8.count } }

    func metadata(for name: String) -> [UInt8] { protocols.first { $0.name.exact == name.exact }?.metadata ?? [] }

    /// Whether it asks for the same as before.
    func matches(_ others: [JoinGroupRequest.JoinGroupRequestProtocol]) -> Bool {
        protocols.count == others.count && zip(protocols, others).allSatisfy { $0.name.exact == $1.name.exact && $0.metadata == $1.metadata }
    }

    /// For people: who it is.
    var name: String { "member \(instanceID.map { "\($0) (\(id))" } ?? id) of client \(clientID) at \(host.drop { $0 == "/" })" }
}
