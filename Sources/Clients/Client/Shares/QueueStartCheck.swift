package import Messages
import Vocabulary

/// Keeps a member away from the leaders that do not know the group's `share.auto.offset.reset` yet. A fetch from one
/// would start the group at the end of the log.
package struct QueueStartCheck: Sendable {
    package static let setting: String = "share.auto.offset.reset"
    private static let groupResource: Int8 = 32
    private static let groupSource: Int8 = 8
    /// No leader's metadata is that late, so the setting was removed since.
    private static let durationMs: Int64 = 300_000

    private let group: String
    private var startedAt: Instant?
    private var calls: [BrokerID: Int] = [:]
    private var admitted: Set<BrokerID> = []

    init(group: String) { self.group = group }

    package static func isSet(in configs: [DescribeConfigsResponse.DescribeConfigsResourceResult]) -> Bool {
        configs.contains { $0.name == setting && $0.configSource == groupSource }
    }

    /// If not, the broker is asked.
    mutating func admits(_ broker: BrokerID, in cluster: inout Cluster, at now: Instant) -> Bool {
        startedAt = startedAt ?? now
        if admitted.contains(broker) || now.milliseconds(since: startedAt ?? now) >= Self.durationMs {
            return true
        }
        guard calls[broker] == nil else { return false }
        let resource = DescribeConfigsRequest.DescribeConfigsResource(
            resourceType: Self.groupResource, resourceName: group, configurationKeys: [Self.setting])
        let request = DescribeConfigsRequest(resources: [resource])
        calls[broker] = cluster.call(MessageCall(request), to: .broker(broker), at: now)
        return false
    }

    /// - Returns: whether another broker is admitted.
    mutating func receive(from cluster: inout Cluster) -> Bool {
        let count = admitted.count
        for (broker, token) in calls {
            guard let result = cluster.takeResult(token) else { continue }
            calls[broker] = nil
            let results = try? result.get().read(as: DescribeConfigsResponse.self).results
            // The permission was revoked since the start, and fetching does not need it.
            let isDenied = results?.first?.errorCode == ErrorCode.groupAuthorizationFailed.rawValue
            if isDenied || Self.isSet(in: results?.first?.configs ?? []) { admitted.insert(broker) }
        }
        return admitted.count > count
    }
}
