import Glibc
import HTTPClients
import JSONValues
import Platform
import Server
import TLS
import Vocabulary

/// The joining node's side of `JoinRoutes`. It sends the token's secret only to a server of the pinned CA.
struct JoinClient {
    /// The cluster has understood the request, and refused it.
    struct Refusal: Error, CustomStringConvertible {
        let status: Int
        let description: String
    }

    private static let timeoutMs: Int64 = 40_000
    /// A first node may have been started a moment ago.
    private static let connectRetryMs: Int64 = 3000
    private static let busyRetryMs: Int64 = 30_000

    private let server: Listener
    private let token: JoinSecret
    private let waits: Bool
    private let client: HTTPClient

    /// Verifies the cluster, and compares its clock with this machine's.
    /// - Parameter waits: for a node that is starting or busy.
    init(to server: Listener, token: JoinSecret, waits: Bool) throws {
        (self.server, self.token, self.waits) = (server, token, waits)
        let (response, skewMs) = try Self.send(
            "GET", "ca", nil, to: server, with: Self.makeClient(trusting: nil), waits: waits)
        let certificates = try? TrustedCertificates(.text(response["certificates"]?.string ?? ""))
        guard let authority = certificates?.pem(withFingerprint: token.pin) else {
            throw SetupError(
                "\(server.address) does not have the CA that the token pins, so the token was not sent. Check the address, and that the token is from this cluster"
            )
        }
        // With a wrong clock, the next handshake could fail with a misleading reason.
        if abs(skewMs) > response["skewMaxMs"]?.integer ?? 0 {
            throw SetupError(
                "this machine's clock is \(abs(skewMs) / 1000) s \(skewMs > 0 ? "ahead of" : "behind") that of \(server.host). Synchronize both with NTP"
            )
        }
        client = Self.makeClient(trusting: authority)
    }

    /// - Parameter isSlow: the node opens connections before it responds.
    func post(_ route: String, _ body: JSON, isSlow: Bool = false) throws -> JSON {
        let body: JSON = body.adding(["tokenId": .string(token.id), "secret": .string(token.secret)])
        return try Self.send("POST", route, body, to: server, with: client, waits: waits || isSlow).response
    }

    private static func makeClient(trusting authority: String?) -> HTTPClient {
        HTTPClient { () throws(HTTPError) in
            var settings = TLSSettings()
            (settings.trustStore, settings.verifiesServer) = (authority.map { .text($0) }, authority != nil)
            do { return try TLSContext(settings, role: .client) } catch {
                throw HTTPError(.refused, "\(error)")
            }
        }
    }

    /// - Returns: also the least by which this machine's clock is ahead of the response's `timeMs`.
    private static func send(
        _ method: String, _ route: String, _ body: JSON?, to server: Listener, with client: HTTPClient,
        waits: Bool
    ) throws
        -> (response: JSON, skewMs: Int64)
    {
        let message = HTTPMessage(
            method: method,
            url: HTTPURL(
                host: server.host, port: server.port, usesTLS: true, path: ConsoleHost.joinPrefix + route),
            headers: body == nil ? [:] : ["content-type": "application/json"],
            body: body.map { Array("\($0)".utf8) } ?? [])
        let began: Instant = SystemClock.instant()
        while true {
            let sentMs: Int64 = SystemClock.timestamp().milliseconds
            let outcome = Result { () throws(HTTPError) in
                try client.perform(message, Deadline(timeoutMs: waits ? timeoutMs : connectRetryMs))
            }
            let elapsedMs: Int64 = waits ? SystemClock.instant().milliseconds(since: began) : .max
            switch outcome {
            case .success(let result) where result.isSuccess:
                let response: JSON = JSON(parsing: result.body) ?? .null
                let serverMs: Int64 = min(max(response["timeMs"]?.integer ?? sentMs, 0), 1 << 60)
                let receivedMs: Int64 = SystemClock.timestamp().milliseconds
                return (response, serverMs < sentMs ? sentMs - serverMs : min(0, receivedMs - serverMs))
            case .success(let result) where result.status != 503 || elapsedMs > busyRetryMs:
                let reason: String? = JSON(parsing: result.body)?["error"]?["message"]?.string.map {
                    String($0.unicodeScalars.prefix(500))
                }
                throw Refusal(
                    status: result.status,
                    description: "\(server.address): "
                        + (result.status == 404
                            ? "'needletail cluster init' has not created that cluster."
                            : reason ?? "HTTP status \(result.status)"))
            case .failure(let error) where error.reason != .unavailable || elapsedMs > connectRetryMs:
                throw SetupError(
                    "cannot connect to \(server.address): \(error). Name a running node by its --host, and its HTTP port if that is not 8080",
                    isUnreachable: true)
            default: usleep(200_000)
            }
        }
    }
}
