import Consensus
package import Coordination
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

    @_optimize(none)
    static func text(_ voters: VoterSet, _ observers: [ServerLine], zxid: Int64) -> String {
        let members = voters.voters.map { "server.\($0.key.id)=\(hostAndPort($0.host, $0.port)):participant" }
        let others = observers.filter { voters.voter($0.id) == nil }.map(\.text)
        return (members + others + ["version=" + String(zxid, radix: 16)]).joined(separator: "\n")
    }
}
