import HTTPClients
import Ports
import Vocabulary

/// An error that S3 or STS has reported.
struct ServiceFailure {
    let error: ObjectError
    let code: String
    let regionHint: String?

    private static let transientCodes: Set<String> = [
        "SlowDown", "InternalError", "ServiceUnavailable", "RequestTimeout", "OperationAborted", "Throttling",
        "IDPCommunicationError", "ThrottlingException", "ThrottledException", "RequestThrottled",
        "RequestThrottledException",
        "TooManyRequestsException", "RequestLimitExceeded", "BandwidthLimitExceeded",
        "RequestTimeoutException", "PriorRequestNotComplete",
        "KMS.ThrottlingException",
        // The body was damaged on its way.
        "BadDigest", "XAmzContentSHA256Mismatch", "XAmzContentChecksumMismatch", "IncompleteBody",
    ]

    var needsNewCredentials: Bool {
        [
            "ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidTokenId", "InvalidAccessKeyId",
            "SignatureDoesNotMatch",
        ]
        .contains(code)
    }

    /// - Parameter element: the `Error` element, if the body has one.
    init(_ response: HTTPResponse, _ element: XMLTree?) {
        code = element?["Code"]?.text ?? ""
        regionHint = (response.headers["x-amz-bucket-region"] ?? element?["Region"]?.text).flatMap {
            S3Settings.isRegion($0) ? $0 : nil
        }
        let detail: String =
            switch code {
            case "NoSuchBucket": "the bucket does not exist; create it, or correct the storage URL"
            case "RequestTimeTooSkewed":
                "this machine's clock differs from the store's (\(response.headers["date"] ?? "unknown")); synchronize the clocks"
            // The server's message can quote the session token.
            case "SignatureDoesNotMatch": "the signature was rejected; check the secret access key"
            default: element?["Message"]?.text ?? "the request failed"
            }
        // A bare 404 may come from a proxy, and must not count as data loss.
        let reason: ObjectError.Reason =
            response.isTransient || Self.transientCodes.contains(code)
            ? .unavailable : code == "NoSuchKey" ? .notFound : .refused
        let context = ["HTTP \(response.status)", code, element?["Key"]?.text ?? ""].filter { !$0.isEmpty }
            .joined(separator: ", ")
        error = ObjectError(reason, Escape.terminal("\(detail.prefix(500)) (\(context.prefix(500)))"))
    }
}
