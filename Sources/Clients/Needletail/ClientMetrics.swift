import ClientSessions

/// Receives the counts of clients. The product `NeedletailMetrics` has an implementation for swift-metrics.
public protocol ClientMetrics: Sendable {
    /// Runs on a client's thread, and must not block.
    func add(_ amount: Int, to counter: ClientCounter)
}

/// Something that clients count. Later releases may add counters.
public struct ClientCounter: Hashable, Sendable {
    /// All counters.
    public static let all: [ClientCounter] = SessionCounter.allCases.map(ClientCounter.init)

    /// Such as `needletail_client_records_sent_total`.
    public let name: String

    init(_ counter: SessionCounter) {
        name =
            switch counter {
            case .recordsSent: "needletail_client_records_sent_total"
            case .recordsFailed: "needletail_client_records_failed_total"
            case .recordsReceived: "needletail_client_records_received_total"
            case .rebalances: "needletail_client_rebalances_total"
            case .commitsFailed: "needletail_client_commits_failed_total"
            case .tasksAccepted: "needletail_client_tasks_accepted_total"
            case .tasksReleased: "needletail_client_tasks_released_total"
            case .tasksRejected: "needletail_client_tasks_rejected_total"
            case .leasesLost: "needletail_client_leases_lost_total"
            }
    }
}
