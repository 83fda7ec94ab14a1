import Messages
package import Vocabulary

/// What ListClients reports about one connection. It moves with the connection between loops.
package struct ConnectionUsage: Sendable {
    package var openedAt: Instant = Instant(nanoseconds: 0)
    /// Stands in for the client id until the first request after a move.
    package var clientIDBeforeMove: String = ""
    package var softwareName: String = ""
    package var softwareVersion: String = ""
    package var requests: Int = 0
    package var requestBytes: Int = 0
    package var responseBytes: Int = 0
    package var throttledNanoseconds: Int64 = 0
    package private(set) var errors: Int = 0
    package private(set) var lastError: (code: ErrorCode, time: Instant)?

    /// An admin client tries these in turn to learn a group's type.
    private static let groupProbes: [Int16] = [
        ApiKey.describeGroups, .consumerGroupDescribe, .streamsGroupDescribe, .shareGroupDescribe,
    ].map(\.rawValue)

    /// Leaves out the codes that are regular steps of a protocol, so that a healthy client has no errors.
    package mutating func add(_ counts: ErrorCounts, of context: RequestContext) {
        // The console looks for what may not exist, and its callers see their failures as HTTP statuses.
        if context.origin.isHTTP, context.apiKey != ApiKey.produce.rawValue { return }
        for (code, count) in counts.entries where code != .memberIdRequired && code != .unknownSubscriptionId
        {
            if code == .unsupportedVersion, context.apiKey == ApiKey.apiVersions.rawValue { continue }
            if code == .groupIdNotFound, Self.groupProbes.contains(context.apiKey) { continue }
            errors += count
            lastError = (code, context.receivedAt)
        }
    }
}
