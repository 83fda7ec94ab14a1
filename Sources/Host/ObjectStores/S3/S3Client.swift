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
        var partSizes: [Int] = []
        var body: [UInt8] = []
        /// The root element that a successful response must have.
        var result: String?

        var readsObject: Bool { method == "GET" && !key.isEmpty }
    }

    typealias Reply = (response: HTTPResponse, document: XMLTree?)

    /// A store that asks for patience gets about six seconds. One that cannot be reached is reported sooner.
    private static let attemptsMax: Int = 7
    private static let unansweredAttemptsMax: Int = 4
    private static let objectBytesMax: Int = 2 << 30

    private let settings: S3Settings
    private let http: HTTPClient
    private let credentials: CredentialCache
    private let knownAddress: Mutex<S3Address?> = Mutex(nil)
    private let regionsByBucket: Mutex<[String: String]> = Mutex([:])

    init(_ settings: S3Settings, timeoutMs: Int64) {
        let http = HTTPClient(authoritiesPath: settings.authoritiesPath, proxies: settings.proxies)
        (self.settings, self.http) = (settings, http)
        credentials = CredentialCache { () throws(ObjectError) in
            try CredentialChain(settings: settings, http: http, deadline: Deadline(timeoutMs: timeoutMs))
                .load()
        }
    }

    func closeIdleConnections() { http.closeIdleConnections() }

    func send(_ call: Call, bucket: String, _ deadline: Deadline) throws(ObjectError) -> Reply {
        let digest = HashFunction.sha256.hash(call.body)
        let address = try address()
        let headers = headers(for: call, digest: digest, isAWS: address.endpoint == nil)
        deadline.advance(bytes: call.body.count)
        var (problem, unansweredCount) = (deadline.error, 0)
        var redirected: HTTPURL?
        for attempt in 0..<Self.attemptsMax where unansweredCount < Self.unansweredAttemptsMax {
            if attempt > 0, !deadline.backOff(attempt: attempt) { break }
            let region = regionsByBucket.withLock { $0[bucket] } ?? address.region
            let signer = try Signer(credentials: credentials.current(deadline), region: region, service: "s3")
            var request = HTTPMessage(
                method: call.method,
                url: redirected.take() ?? address.url(bucket: bucket, key: call.key, region: region),
                query: call.query, headers: headers, body: call.body, window: call.range)
            if call.readsObject {
                (request.responseBytesMax, request.partSizes) = (Self.objectBytesMax, call.partSizes)
            }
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
                redirected = Self.redirection(of: request.url, by: response)
                if redirected != nil { continue }
                if failure.needsNewCredentials {
                    credentials.invalidate(signer.credentials)
                    if try credentials.current(deadline) != signer.credentials { continue }
                }
            } catch {
                (problem, unansweredCount) = (error, unansweredCount + 1)
            }
            if problem.reason != .unavailable { break }
        }
        throw problem
    }

    /// AWS redirects for a while after a bucket was created. Data and tokens must not leave the store's domain, or TLS.
    private static func redirection(of url: HTTPURL, by response: HTTPResponse) -> HTTPURL? {
        guard [307, 308].contains(response.status), let location = response.headers["location"],
            let target = HTTPURL(String(location.prefix { $0 != "?" })),
            target.origin.usesTLS == url.origin.usesTLS
        else { return nil }
        let (old, new) = (url.origin.host.split(separator: "."), target.origin.host.split(separator: "."))
        let shared = max(2, old.count - 3)
        return old == new
            || old.count > 2 && old.last.flatMap { UInt8($0) } == nil
                && old.suffix(shared) == new.suffix(shared)
            ? target : nil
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

    private func headers(for call: Call, digest: [UInt8], isAWS: Bool) -> [String: String] {
        if call.method == "GET" {
            return call.range.map { ["range": "bytes=\($0.lowerBound)-\($0.upperBound - 1)"] } ?? [:]
        }
        var headers = call.method == "PUT" ? settings.encryptionHeaders : [:]
        // SeaweedFS verifies only MD5, and DeleteObjects requires it on many servers. Uploads to AWS can save its cost.
        if !isAWS || call.method == "POST", HashFunction.md5.isAvailable {
            headers["content-md5"] = Base64.encode(HashFunction.md5.hash(call.body))
        } else {
            (headers["x-amz-sdk-checksum-algorithm"], headers["x-amz-checksum-sha256"]) = (
                "SHA256", Base64.encode(digest)
            )
        }
        return headers
    }

    private func address() throws(ObjectError) -> S3Address {
        if let known = knownAddress.withLock({ $0 }) { return known }
        let read = Result { () throws(ObjectError) in try Profiles(environment: settings.environment) }
        // With a region of its own, a broker does not depend on these files.
        let address = try S3Address(settings, settings.region == nil ? read.get() : (try? read.get()))
        knownAddress.withLock { $0 = address }
        return address
    }
}
