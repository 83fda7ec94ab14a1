package import Admin
import Client
import Messages

extension TopicRetention {
    /// Nil if the user may not read the topic's configs, or the cluster does not respond soon.
    package init?(of topic: String, _ session: AdminSession) {
        session.outageTimeoutMs = TopicBacklogs.timeoutMs
        defer { session.outageTimeoutMs = nil }
        let request: DescribeConfigsRequest = AdminRequests.describeTopicConfigs([topic])
        guard let result = session.callIfReachable(request, to: .controller, versionMax: .max)?.results.first,
            result.errorCode == 0
        else { return nil }
        self.init(result.configs)
    }
}
