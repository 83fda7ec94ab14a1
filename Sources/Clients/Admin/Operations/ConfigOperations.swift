import Client
package import Messages
package import Vocabulary

/// A broker's refusal of a change to the named topic, partition or broker.
package struct ResourceError: Error {
    package let resource: String
    package let code: ErrorCode
    package let message: String?

    package static func check(_ code: Int16, _ message: String?, _ resource: String) throws {
        if code != 0 { throw ResourceError(resource: resource, code: .of(code), message: message) }
    }
}

extension AdminConnection {
    /// - Parameter type: the resource's, as in `AdminRequests`.
    /// - Throws: `ClientError.broker` for a refusal.
    package func configs(
        _ type: Int8, _ name: String, from route: AdminRoute = .controller, withSynonyms: Bool = false,
        withDocumentation: Bool = false
    ) throws -> [DescribeConfigsResponse.DescribeConfigsResourceResult] {
        var request = AdminRequests.describeConfigs(type, [name])
        (request.includeSynonyms, request.includeDocumentation) = (withSynonyms, withDocumentation)
        let results = try call(request, to: route).results
        for result in results { try ClientError.check(result.errorCode, result.errorMessage) }
        let listed = results.flatMap(\.configs)
        guard type == AdminRequests.brokerResource, !name.isEmpty else { return listed }
        // A broker describes an unset throttle rate only on request.
        let missing = [
            "leader.replication.throttled.rate", "follower.replication.throttled.rate",
            "replica.alter.log.dirs.io.max.bytes.per.second",
        ].filter { rate in !listed.contains { $0.name == rate } }
        if missing.isEmpty { return listed }
        request.resources[0].configurationKeys = missing
        return try (listed + call(request, to: route).results.flatMap(\.configs)).sorted { $0.name < $1.name }
    }

    /// A broker's own configuration is changed through that broker.
    package func alter(_ request: IncrementalAlterConfigsRequest, at route: AdminRoute = .controller) throws {
        let broker = request.resources.first { $0.resourceType == AdminRequests.brokerResource }.flatMap {
            Int32($0.resourceName)
        }
        for result in try call(request, to: broker.map { .broker(BrokerID($0)) } ?? route).responses {
            try ResourceError.check(
                result.errorCode, result.errorMessage, broker.map { "broker \($0)" } ?? result.resourceName)
        }
    }
}
