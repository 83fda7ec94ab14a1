import HTTPClients
import TLS

/// One blocking request to an identity provider.
struct HTTPRequest: Sendable {
    let url: HTTPURL
    let tls: TLSSettings
    let timeoutMs: Int64
    var headers: [(name: String, value: String)] = []
    /// Nil for GET.
    var body: String?

    func send() throws(OAuthError) -> HTTPResponse {
        var message = HTTPMessage(
            method: body == nil ? "GET" : "POST", url: url,
            headers: ["accept": "application/json, application/jwk-set+json", "connection": "close"],
            body: Array((body ?? "").utf8))
        for (name, value) in headers { message.headers[name] = value }
        message.responseBytesMax = OAuthEndpoint.bytesMax
        let client = HTTPClient { () throws(HTTPError) in
            do throws(TLSError) { return try TLSContext(tls, role: .client) } catch {
                throw HTTPError(.refused, error.description)
            }
        }
        do { return try client.perform(message, Deadline(timeoutMs: timeoutMs)) } catch {
            guard error.reason == .handshake else {
                throw OAuthError(error.description, isTransient: error.reason == .unavailable)
            }
            throw OAuthError(
                "TLS failed, or the server's certificate was rejected (\(error)); to trust a private authority, set the option ssl.truststore.location in sasl.jaas.config"
            )
        }
    }
}

extension HTTPResponse {
    func failure(detail: String? = nil) -> OAuthError {
        OAuthError(
            "the server responded with HTTP status \(status)" + (detail.map { " (\($0))" } ?? ""),
            isTransient: isTransient)
    }
}
