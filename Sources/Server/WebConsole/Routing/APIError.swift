import Client
import HTTPServing
import JSONValues
import Vocabulary

/// A failed API request, with its HTTP status.
struct APIError: Error {
    let status: Int
    let code: String
    let message: String
    var headers: [(name: String, value: String)] = []

    init(_ status: Int, _ code: String, _ message: String) {
        (self.status, self.code, self.message) = (status, code, message)
        if isTemporary { headers = [("retry-after", "1")] }
    }

    /// - Parameter subject: such as "topic orders".
    init(_ error: ErrorCode, _ message: String? = nil, about subject: String) {
        let status = Self.status(of: error)
        let advice =
            switch status {
            case 403 where error != .topicDeletionDisabled:
                "Permission denied. The broker's audit log names the ACL that is missing."
            case 404: "It does not exist."
            case 409 where error == .topicAlreadyExists: "It already exists."
            case 503: "A leader or coordinator is unavailable. Retry, and check the cluster's health."
            default: error == .nonEmptyGroup ? "It has active members. Stop them first." : error.name
            }
        let isGeneric = status == 403 || error == .topicAlreadyExists
        let reason = message.flatMap { $0.isEmpty || isGeneric ? nil : $0 } ?? advice
        self.init(
            status, error.name,
            "\(subject.prefix(1).uppercased())\(subject.dropFirst().prefix(300)): \(reason)")
    }

    static func invalid(_ message: String) -> APIError { APIError(400, "INVALID_REQUEST", message) }

    static func quotaExceeded(delayMs: Int64) -> APIError {
        var error = APIError(429, "QUOTA_EXCEEDED", "A client quota is exceeded. Retry in \(delayMs) ms.")
        error.setRetryAfter(milliseconds: delayMs)
        return error
    }

    mutating func setRetryAfter(milliseconds: Int64) {
        headers = [("retry-after", "\(max(1, (milliseconds + 999) / 1000))")]
    }

    /// - Throws: unless the code is 0.
    static func check(_ code: Int16, _ message: String? = nil, about subject: String) throws {
        if code != 0 { throw APIError(.of(code), message, about: subject) }
    }

    var isTemporary: Bool { status == 429 || status == 503 }

    var json: JSON { ["code": .string(code), "message": .string(message)] }

    var response: HTTPServer.Answer {
        var response = HTTPServer.Answer.error(status, code, message)
        response.headers = headers
        return response
    }

    private static func status(of error: ErrorCode) -> Int {
        switch error {
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIdAuthorizationFailed, .topicDeletionDisabled:
            403
        case .unknownTopicOrPartition, .unknownTopicId, .groupIdNotFound, .brokerIdNotRegistered: 404
        case .topicAlreadyExists, .nonEmptyGroup, .reassignmentInProgress: 409
        case .messageTooLarge, .recordListTooLarge: 413
        case .throttlingQuotaExceeded: 429
        case .unknownServerError: 500
        case .brokerNotAvailable, .listenerNotFound, .notController, .requestTimedOut, .leaderNotAvailable,
            .notLeaderOrFollower, .replicaNotAvailable, .offsetNotAvailable, .kafkaStorageError,
            .notEnoughReplicas,
            .notEnoughReplicasAfterAppend, .coordinatorNotAvailable, .coordinatorLoadInProgress,
            .notCoordinator:
            503
        default: 400
        }
    }

    /// Converts a broker's refusal of an admin operation.
    static func about<Value>(_ subject: String, _ body: () throws -> Value) throws -> Value {
        do { return try body() } catch ClientError.broker(let code, let message) {
            throw APIError(code, message, about: subject)
        }
    }
}
