import HTTPClients
import Ports
import TLS

// The HTTP client with the errors and remedies of an object store.

extension HTTPClient {
    convenience init(authoritiesPath: String?, proxies: ProxySettings = ProxySettings()) {
        self.init(proxy: { proxies.proxy(for: $0) }) { () throws(HTTPError) in
            var settings = TLSSettings()
            settings.trustStore = authoritiesPath.map { .file($0) }
            do throws(TLSError) { return try TLSContext(settings, role: .client) } catch {
                throw HTTPError(.refused, "remote.storage.s3.ca.location or AWS_CA_BUNDLE: \(error.message)")
            }
        }
    }

    func send(_ request: HTTPMessage, _ deadline: Deadline) throws(ObjectError) -> HTTPResponse {
        do { return try perform(request, deadline) } catch {
            let text =
                error.reason == .handshake
                ? "the TLS handshake failed (\(error)); check the endpoint and remote.storage.s3.ca.location"
                : "\(error)"
            throw ObjectError(
                error.reason == .unavailable ? .unavailable : .refused,
                "\(request.url.origin.authority): \(text)")
        }
    }
}

extension HTTPURL {
    /// - Parameter setting: where the text came from, for the error.
    init(_ text: String, setting: String) throws(ObjectError) {
        guard let url = HTTPURL(text) else {
            throw ObjectError(
                .refused, "\(setting) must be a URL such as https://host:9000, without a user name")
        }
        self = url
    }

    /// A URL whose path can be extended and signed.
    init(base text: String, setting: String) throws(ObjectError) {
        try self.init(text, setting: setting)
        guard Text.isWord(path, punctuation: "-_./~") else {
            throw ObjectError(.refused, "\(setting) must have no query and no special characters in its path")
        }
    }
}

extension Deadline {
    var error: ObjectError { ObjectError(.unavailable, timeout.description) }

    func check() throws(ObjectError) { if remainingMs <= 0 { throw error } }
}
