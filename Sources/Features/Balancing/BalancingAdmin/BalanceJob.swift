package import Admin
package import BalancePlanner
import Balancing
import Client
import Messages
package import Metadata
import Vocabulary

/// A drain, a rebalance or a change of replication factor, as the CLI and the console see it.
package protocol BalanceJob: AnyObject {
    /// If not, it advances only during `poll`, and `release` must be called.
    var runsInCluster: Bool { get }
    /// An earlier command has submitted the same task, which is still running.
    var wasRunning: Bool { get }

    func preview() throws -> BalancePlan
    func start() throws
    /// - Returns: nil if someone else has cancelled the task.
    func poll() throws -> BalanceIntent?
    /// Starts no more moves, and lets those in progress continue without a throttle.
    /// - Returns: the stopped brokers that keep the throttle.
    func release(through connection: any AdminConnection) throws -> [String]
}

extension AdminConnection {
    /// - Parameter image: for a caller that has the metadata, with the topics that its principal may not describe.
    package func job(for intent: BalanceIntent, image: (() -> ClusterImage)? = nil) throws -> any BalanceJob {
        do {
            return try SubmittedJob(intent, self)
        } catch ClientError.unsupported, ClientError.broker(.unsupportedVersion, _) {
            return ClientDrivenJob(intent, self, image: image)
        }
    }
}

/// A task that the cluster's balancer carries out.
private final class SubmittedJob: BalanceJob {
    let runsInCluster: Bool = true
    private(set) var wasRunning: Bool = false
    private let connection: any AdminConnection
    private var intent: BalanceIntent
    private var stateVersion: Int64 = 0

    init(_ intent: BalanceIntent, _ connection: any AdminConnection) throws {
        (self.intent, self.connection) = (intent, connection)
        wasRunning = try describe(includePlan: false).progress(of: intent)?.isRunning == true
    }

    func preview() throws -> BalancePlan { try describe(includePlan: true).plan }

    func start() throws { try alter(cancels: false, through: connection) }

    func poll() throws -> BalanceIntent? {
        let response = try describe(includePlan: false)
        // Another broker may not have the latest state yet.
        if response.stateVersion < stateVersion { return intent }
        guard let current = response.progress(of: intent) else { return nil }
        (intent, stateVersion) = (current, response.stateVersion)
        return current
    }

    func release(through connection: any AdminConnection) throws -> [String] {
        if intent.isRunning { try alter(cancels: true, through: connection) }
        return []
    }

    private func describe(includePlan: Bool) throws -> DescribeBalanceResponse {
        let (kind, number, topic) = intent.task.fields
        let response = try connection.call(
            DescribeBalanceRequest(
                taskKind: kind, taskNumber: number, taskTopic: topic, includePlan: includePlan))
        try ClientError.check(response.errorCode)
        return response
    }

    private func alter(cancels: Bool, through connection: any AdminConnection) throws {
        let (kind, number, topic) = intent.task.fields
        let response = try connection.call(
            AlterBalanceRequest(
                taskKind: kind, taskNumber: number, taskTopic: topic, cancels: cancels,
                bytesPerSecond: intent.bytesPerSecond ?? -1, parallel: intent.parallel))
        try ResourceError.check(response.errorCode, response.errorMessage, "\(intent.task)")
        stateVersion = response.stateVersion
    }
}
