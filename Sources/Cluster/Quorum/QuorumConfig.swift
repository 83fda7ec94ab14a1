import Consensus
package import Coordination
import MetadataLog
package import Peers
import Vocabulary

/// What stands in `/zookeeper/config`: a line for each member, then the zxid that wrote it.
package struct QuorumConfig {
    package static let path = "/zookeeper/config"
    static let observersBytesMax = 64 << 10

    package let observers: [ServerLine]
    package let version: Int64

    /// As it is committed.
    package init(of coordination: Coordination) {
        self.init((try? coordination.data(Self.path, for: [.superuser]))?.data ?? [])
    }

    @_optimize(none)
    init(_ data: [UInt8]) {
        let lines = String(decoding: data, as: UTF8.self).split(separator: "\n")
        observers = lines.compactMap { try? ServerLine($0) }.filter(\.isObserver)
        version = lines.last.flatMap { Int64($0.dropFirst("version=".count), radix: 16) } ?? 0
    }

    /// ZooKeeper's format needs an election port, which must differ from the quorum port. There is no client address,
    /// because Curator would replace its connection string with it.
    static func line(_ voter: Voter) -> String {
        "server.\(voter.key.id)=\(hostAndPort(voter.host, voter.port)):0:participant"
    }

    /// A sole voter without a controller listener has no line, like a standalone ZooKeeper.
    @_optimize(none)
    static func text(_ voters: VoterSet, _ observers: [ServerLine], zxid: Int64) -> String {
        let members = voters.voters.filter { $0.port != 0 }.map(line)
        let others = observers.filter { voters.voter($0.id) == nil }.flatMap(\.configLines)
        return (members + others + ["version=" + String(zxid, radix: 16)]).joined(separator: "\n")
    }
}
