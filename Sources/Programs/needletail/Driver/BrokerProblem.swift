import Client
import Messages
import Vocabulary

/// A broker's error for a person. An authorization error also says what to do.
/// - Parameter permission: what the request needs, such as "alter on the cluster", if the caller knows.
func brokerProblem(_ code: ErrorCode, _ message: String?, needs permission: String? = nil) -> String {
    guard code.isAuthorizationFailure else { return "\(ClientError.broker(code, message))" }
    let need = permission.map { " (needs \($0))" } ?? ""
    return "\(code.name): permission denied\(need); \(ErrorCode.authorizationRemedy)"
}

/// - Throws: `ExitCode` after its line was printed, unless the code is 0.
func requireSuccess(_ code: Int16, _ message: String? = nil, needs permission: String? = nil) throws {
    if code != 0 { throw Failure.failed(brokerProblem(.of(code), message, needs: permission)) }
}

extension ErrorCode {
    static let authorizationFailures: [ErrorCode] = [
        .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
        .transactionalIdAuthorizationFailed, .delegationTokenAuthorizationFailed,
    ]
    static let authorizationRemedy: String =
        "use other credentials with --command-config, or ask an administrator to run 'needletail acl check'"

    var isAuthorizationFailure: Bool { Self.authorizationFailures.contains(self) }
}

extension ClientError {
    func explained(needs permission: String? = nil) -> String {
        guard case .broker(let code, let message) = self else { return description }
        return brokerProblem(code, message, needs: permission)
    }
}

/// A response that looks like an empty result when the client lacks a permission on the cluster.
protocol ClusterScopedResponse {
    var errorCode: Int16 { get }
}

extension DescribeLogDirsResponse: ClusterScopedResponse {}
extension AlterPartitionReassignmentsResponse: ClusterScopedResponse {}
extension ListPartitionReassignmentsResponse: ClusterScopedResponse {}
extension DescribeClusterResponse: ClusterScopedResponse {}
