import Client
import Messages
package import Vocabulary
package import Wire

/// Decides whether one admin operation is tried again.
struct RetryPolicy {
    private static let notReady: Set<ErrorCode> = [
        .notController, .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress,
        .concurrentTransactions, .unstableOffsetCommit,
    ]
    /// A broker that reports a timeout sooner has lost its connection to the controller.
    private static let earlyTimeoutMs: Int64 = 5000

    private let connection: any AdminConnection
    private let start: Instant
    private var deadline: Instant?

    /// - Parameter countsFromStart: for an attempt that has retries of its own.
    init(_ connection: any AdminConnection, countsFromStart: Bool = false) {
        (self.connection, start) = (connection, connection.currentTime)
        if countsFromStart { deadline = start.adding(milliseconds: connection.retryMs) }
    }

    var elapsedMs: Int64 { connection.currentTime.milliseconds(since: start) }

    func isTransient(_ errors: Set<ErrorCode>) -> Bool {
        !errors.isDisjoint(with: Self.notReady)
            || errors.contains(.requestTimedOut) && elapsedMs < Self.earlyTimeoutMs
    }

    /// Waits for the next attempt, if there is time for one.
    mutating func retries() throws -> Bool {
        let now = connection.currentTime
        let limit = deadline ?? now.adding(milliseconds: connection.retryMs)
        deadline = limit
        if now < limit { try connection.prepareRetry() }
        return now < limit
    }
}

extension ResponseMessage {
    package func errors(in versions: ClosedRange<Int16>) -> Set<ErrorCode> {
        var errors: Set<ErrorCode> = []
        for version in Set([versions.lowerBound, versions.upperBound]) {
            forEachErrorCode(version: version) { errors.insert(.of($0)) }
        }
        return errors
    }
}

/// Removes the errors that a change gets when an earlier attempt, whose response was lost, has applied it.
func acceptingRepetition<Response>(_ response: Response) -> Response {
    var result: Any = response
    func clear<Root, Item>(
        _ error: ErrorCode, _ items: WritableKeyPath<Root, [Item]>, _ code: WritableKeyPath<Item, Int16>,
        where applies: (Item) -> Bool = { _ in true }
    ) {
        guard var root = result as? Root else { return }
        for (index, item) in root[keyPath: items].enumerated()
        where item[keyPath: code] == error.rawValue && applies(item) {
            root[keyPath: items][index][keyPath: code] = 0
        }
        result = root
    }
    clear(.topicAlreadyExists, \CreateTopicsResponse.topics, \.errorCode)
    clear(.unknownTopicOrPartition, \DeleteTopicsResponse.responses, \.errorCode)
    // The same code refuses a lower count.
    clear(.invalidPartitions, \CreatePartitionsResponse.results, \.errorCode) {
        $0.errorMessage?.hasPrefix("Topic already has") == true
    }
    clear(.groupIdNotFound, \DeleteGroupsResponse.results, \.errorCode)
    clear(.resourceNotFound, \AlterUserScramCredentialsResponse.results, \.errorCode)
    if (result as? UnregisterBrokerResponse)?.errorCode == ErrorCode.brokerIdNotRegistered.rawValue {
        result = UnregisterBrokerResponse()
    }
    return result as? Response ?? response
}
