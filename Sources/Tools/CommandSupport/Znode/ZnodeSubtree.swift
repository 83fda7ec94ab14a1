import ArgumentParser
import Vocabulary
package import ZooKeeper

/// A node with all below it.
package enum ZnodeSubtree {
    /// Deletes what is there; what others put there meanwhile is found in the next round.
    /// - Returns: how many nodes went, and OK or why the last ones did not.
    package static func delete(_ path: String, _ session: ZnodeSession) throws -> (deleted: Int, ResultCode) {
        var total = 0
        var last = ResultCode.noNode
        for round in 0..<10 {
            let nodes = try list(path, session)
            if nodes.isEmpty { return (total, round == 0 ? .noNode : .ok) }
            // Deepest first, and all of one depth at once.
            let byDepth = Dictionary(grouping: nodes) { $0.utf8.count(where: { $0 == UInt8(ascii: "/") }) }
            last = .ok
            for depth in byDepth.keys.sorted(by: >) {
                let replies = try session.call(byDepth[depth]!.map { .delete(VersionedPath(path: $0)) })
                total += replies.count { $0.code == .ok }
                if let bad = replies.first(where: { $0.code != .ok && $0.code != .noNode }) {
                    last = bad.code
                }
            }
            if last != .notEmpty { return (total, last) }
        }
        return (total, last)
    }

    /// The node itself and all below it; none when it is not there.
    private static func list(_ path: String, _ session: ZnodeSession) throws -> [String] {
        var found: [String] = []
        var level = [path]
        while !level.isEmpty {
            let replies = try session.call(level.map { .getChildren(ReadRequest(path: $0)) })
            var next: [String] = []
            for (path, reply) in zip(level, replies) {
                switch reply {
                case .names(let names):
                    found.append(path)
                    next += names.map { ZnodeText.child($0, of: path) }
                case .failure(.noNode): continue
                default: throw ZnodeText.unexpected(reply, path)
                }
            }
            level = next
        }
        return found
    }
}
