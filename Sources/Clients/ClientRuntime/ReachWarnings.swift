package import Client
import ClientSockets
package import Vocabulary

/// Tells a command's user, once for each broker, that the address which it advertises accepts no connection.
package struct ReachWarnings {
    private var reported: Set<BrokerID> = []
    /// A command that waits for nothing else must check again at this time.
    package private(set) var nextCheck: Instant = now()

    package init() {}

    package mutating func check(_ cluster: Cluster) {
        guard case let time = now(), time >= nextCheck else { return }
        nextCheck = time.adding(milliseconds: 250)
        for (id, line) in cluster.unreachableBrokers(at: time) { warn(line, about: id) }
    }

    /// For a command that goes on without the response.
    package mutating func callFailed(to target: Cluster.Target, _ cluster: Cluster) {
        if case .broker(let id) = target, let line = cluster.reachProblem(of: target) {
            warn(line, about: id)
        }
    }

    private mutating func warn(_ line: String, about id: BrokerID) {
        if reported.insert(id).inserted { complain("warning: \(line)") }
    }
}
