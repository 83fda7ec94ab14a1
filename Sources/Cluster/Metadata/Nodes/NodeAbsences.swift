package import Vocabulary

/// How long each node has been away, by this node's monotonic clock. Every node keeps this, so that a change of
/// controller does not restart the wait. Time in maintenance does not count.
package struct NodeAbsences: Sendable {
    private var absences: [BrokerID: (epoch: Int64?, since: Instant)] = [:]

    package init() {}

    /// - Parameter voters: one that is not registered counts as away.
    package mutating func observe(_ image: ClusterImage, voters: [BrokerID] = [], at now: Instant) {
        let stopped = image.nodesByID.filter { !$0.isActive && image.state(ofNode: $0.id) != .maintenance }
        let previous = exchange(&absences, with: [:])
        for id in stopped.map(\.id) + voters.filter({ image.node($0) == nil }) {
            // A new epoch shows a return that this node has missed.
            let epoch: Int64? = image.node(id)?.epoch
            absences[id] = previous[id].flatMap { $0.epoch == epoch ? $0 : nil } ?? (epoch, now)
        }
    }

    package func milliseconds(at now: Instant) -> [BrokerID: Int64] {
        absences.mapValues { now.milliseconds(since: $0.since) }
    }
}
