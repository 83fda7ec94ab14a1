import Cryptography
import HTTPClients
import Ports
import Synchronization
import Vocabulary

/// Addresses, signs and retries S3 requests.
final class S3Client: Sendable {
    struct Call {
        let method: String
        /// Empty for the bucket itself.
        var key: String = ""
        var query: [String: String] = [:]
        var range: Range<Int>?
        var body: [UInt8] = []
        /// The root element that a successful response must have.
        var result: String?

        var readsObject: Bool { method == "GET" && !key.isEmpty }
    }

    typealias Reply = (response: HTTPResponse, document: XMLTree?)

    private static let attemptsMax: Int = 4
    private static let objectBytesMax: Int = 2 << 30

    private let settings: S3Settings
    private let http: HTTPClient
    private let credentials: CredentialCache
    private let regionsByBucket: Mutex<[String: String]> = Mutex([:])

    init(_ settings: S3Settings, timeoutMs: Int64) {
        let http = HTTPClient(authoritiesPath: settings.authoritiesPath)
        (self.settings, self.http) = (settings, http)
        credentials = CredentialCache { () throws(ObjectError) in
            try CredentialChain(settings: settings, http: http, deadline: Deadline(timeoutMs: timeoutMs))
                .load()
        }
    }

    func closeIdleConnections() { http.closeIdleConnections() }

    func send(_ call: Call, bucket: String, _ deadline: Deadline) throws(ObjectError) -> Reply {
        let digest = HashFunction.sha256.hash(call.body)
        let headers = headers(for: call, digest: digest)
        deadline.advance(bytes: call.body.count)
        var problem = deadline.error
        for attempt in 0..<Self.attemptsMax {
            if attempt > 0, !deadline.backOff(attempt: attempt) { break }
            let signer = try Signer(
                credentials: credentials.current(deadline), region: region(of: bucket), service: "s3")
            var request = HTTPMessage(
                method: call.method, url: settings.url(bucket: bucket, key: call.key, region: signer.region),
                query: call.query, headers: headers, body: call.body, window: call.range)
            if call.readsObject { request.responseBytesMax = Self.objectBytesMax }
            signer.sign(&request, digest: digest)
            do throws(ObjectError) {
                let response = try http.send(request, deadline)
                if call.readsObject, [200, 206, 416].contains(response.status) { return (response, nil) }
                let document = XMLTree.parse(response.body)
                guard let failure = try Self.failure(of: call, response, document) else {
                    return (response, document)
                }
                problem = failure.error
                if let hint = failure.regionHint, hint != signer.region {
                    regionsByBucket.withLock { $0[bucket] = hint }
                    continue
                }
                if failure.needsNewCredentials {
                    credentials.invalidate(signer.credentials)
                    if try credentials.current(deadline) != signer.credentials { continue }
                }
            } catch {
                problem = error
            }
            if problem.reason != .unavailable { break }
        }
        throw problem
    }

    /// A response with status 200 can also hold an error, for the request or for single keys.
    private static func failure(of call: Call, _ response: HTTPResponse, _ document: XMLTree?)
        throws(ObjectError) -> ServiceFailure?
    {
        if !response.isSuccess || document?.name == "Error" { return ServiceFailure(response, document) }
        guard !call.readsObject,
            call.result == nil ? response.body.allSatisfy({ $0 <= 0x20 }) : document?.name == call.result
        else {
            throw ObjectError(.unavailable, "the response is not valid for S3; check the endpoint")
        }
        return document?.all("Error").map { ServiceFailure(response, $0) }.first { $0.code != "NoSuchKey" }
    }

    private func headers(for call: Call, digest: [UInt8]) -> [String: String] {
        if call.method == "GET" {
            return call.range.map { ["range": "bytes=\($0.lowerBound)-\($0.upperBound - 1)"] } ?? [:]
        }
        // SeaweedFS verifies only MD5, and DeleteObjects requires it on many servers. Uploads to AWS can save its cost.
        if settings.endpoint != nil || call.method == "POST", HashFunction.md5.isAvailable {
            return ["content-md5": Base64.encode(HashFunction.md5.hash(call.body))]
        }
        return ["x-amz-sdk-checksum-algorithm": "SHA256", "x-amz-checksum-sha256": Base64.encode(digest)]
    }

    private func region(of bucket: String) throws(ObjectError) -> String {
        if let known = regionsByBucket.withLock({ $0[bucket] }) ?? settings.region { return known }
        let region = try Profiles(environment: settings.environment).region
        regionsByBucket.withLock { $0[bucket] = $0[bucket] ?? region }
        return region
    }
}
