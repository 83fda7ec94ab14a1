package import BrokerRuntime
package import MetadataLog
package import Peers
package import Vocabulary

/// Runs on the quorum loop, and receives the peers' health and clock frames.
package protocol QuorumMonitor: AnyObject {
    init(
        _ broker: Broker, _ state: ClusterState, _ replica: LogReplica, _ leadership: Leadership,
        _ links: PeerLinks, _ membership: Membership)

    var nextWake: Instant { get }

    /// Called in every turn, before the active controller runs.
    func advance()
    func received(_ report: HealthReport, sentAt: Instant, on link: PeerLink)
    func received(
        _ time: Timestamp, isAgreed: Bool, history: ClockHistory?, reportSentAt: Instant, on link: PeerLink)
}
