import Admin
package import ArgumentParser
import Client
import Messages
package import Vocabulary

/// A broker's error for a person. An authorization error also says what to do.
/// - Parameter permission: what the request needs, such as "alter on the cluster", if the caller knows.
package func brokerProblem(_ code: ErrorCode, _ message: String?, needs permission: String? = nil) -> String {
    guard code.isAuthorizationFailure else {
        return "\(ClientError.broker(code, message))" + ConfigPair.unitHint(for: message ?? "")
    }
    let need = permission.map { " (needs \($0))" } ?? ""
    return "\(code.name): permission denied\(need); \(ErrorCode.authorizationRemedy)"
}

/// - Throws: `ExitCode` after its line was printed, unless the code is 0.
package func requireSuccess(_ code: Int16, _ message: String? = nil, needs permission: String? = nil) throws {
    if code != 0 { throw Failure.failed(brokerProblem(.of(code), message, needs: permission)) }
}

extension ErrorCode {
    package static let authorizationFailures: [ErrorCode] = [
        .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
        .transactionalIdAuthorizationFailed, .delegationTokenAuthorizationFailed,
    ]
    static let authorizationRemedy: String =
        "use other credentials with --command-config, or ask an administrator to run 'needletail acl check'"

    package var isAuthorizationFailure: Bool { Self.authorizationFailures.contains(self) }
}

extension ClientError {
    package func explained(needs permission: String? = nil) -> String {
        guard case .broker(let code, let message) = self else { return description }
        return brokerProblem(code, message, needs: permission)
    }
}

/// A response that looks like an empty result when the client lacks a permission on the cluster.
package protocol ClusterScopedResponse {
    var errorCode: Int16 { get }
}

extension DescribeLogDirsResponse: ClusterScopedResponse {}
extension AlterPartitionReassignmentsResponse: ClusterScopedResponse {}
extension ListPartitionReassignmentsResponse: ClusterScopedResponse {}
extension DescribeBalanceResponse: ClusterScopedResponse {}
extension AlterBalanceResponse: ClusterScopedResponse {}
extension DescribeNodesResponse: ClusterScopedResponse {}
extension AlterMaintenanceResponse: ClusterScopedResponse {}
extension AlterJoinTokensResponse: ClusterScopedResponse {}
extension DeleteUserResponse: ClusterScopedResponse {}
extension ListJoinTokensResponse: ClusterScopedResponse {}
extension DescribeClusterResponse: ClusterScopedResponse {}

/// Prints the error of an admin operation. Nil for other errors.
package func reportAdminError(_ error: any Error) -> ExitCode? {
    switch error {
    case ClientError.unreachable(let reason): Failure.unavailable("\(reason); is the broker running?")
    case ClientError.broker(let code, let subject?)
    where code == .groupAuthorizationFailed || code == .transactionalIdAuthorizationFailed:
        Failure.failed("\(subject): \(brokerProblem(code, nil))")
    case let error as ClientError: Failure.failed(error.explained())
    case let error as Plan.Refusal: Failure.failed(error.description)
    case let error as ResourceError:
        Failure.failed("\(error.resource): \(brokerProblem(error.code, error.message))")
    case let error as PartitionError where error.cause.isRetriable:
        Failure.failed(
            "\(error.place) has no leader, or its leader does not respond; run 'needletail cluster status'")
    case let error as PartitionError:
        Failure.failed("\(error.place): \(error.cause.explained(needs: "describe on the topic"))")
    default: nil
    }
}

/// What went wrong with a topic, and what can be done about it where that is not plain.
package func topicProblem(_ name: String, _ code: ErrorCode, _ message: String?) -> String {
    switch code {
    case .unknownTopicOrPartition:
        "topic \(name) does not exist; run 'needletail topic list' to list the topics"
    case .topicAlreadyExists: "topic \(name) already exists; use 'needletail topic alter' to change it"
    default: "topic \(name): \(brokerProblem(code, message))"
    }
}
