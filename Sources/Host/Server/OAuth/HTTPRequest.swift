import CEvent
import CSSL
import Glibc
import Platform
import TLS

/// One blocking request to an identity provider, made with libevent. Redirects are not followed.
struct HTTPRequest: Sendable {
    struct Response: Sendable {
        let status: Int
        let body: [UInt8]
    }

    let remote: OAuthEndpoint.Remote
    let tls: TLSSettings
    /// For the whole exchange with one of the host's addresses.
    let timeoutMs: Int64
    var headers: [(name: String, value: String)] = []
    /// Nil for GET.
    var body: String?

    private static let addressesMax: Int = 4
    /// `SSL_OP_IGNORE_UNEXPECTED_EOF`, a macro that Swift does not import.
    private static let ignoresUnexpectedEOF: UInt64 = 1 << 7

    /// What libevent's callbacks report.
    private final class Progress {
        let base: OpaquePointer
        var response: Response?
        var problem: String = "no response in time"
        private var isExplained: Bool = false

        init(base: OpaquePointer) { self.base = base }

        static func from(_ context: UnsafeMutableRawPointer?) -> Progress {
            Unmanaged.fromOpaque(context!).takeUnretainedValue()
        }

        func failed(_ error: evhttp_request_error) {
            if error == EVREQ_HTTP_DATA_TOO_LONG { problem = "the response is too large" }
            if error == EVREQ_HTTP_INVALID_HEADER { problem = "the response is not HTTP" }
            isExplained = error == EVREQ_HTTP_DATA_TOO_LONG || error == EVREQ_HTTP_INVALID_HEADER
        }

        func finished(_ request: UnsafeMutablePointer<evhttp_request>?) {
            event_base_loopexit(base, nil)
            guard let request, evhttp_request_get_response_code(request) > 0 else {
                if !isExplained { problem = "the connection was refused or closed" }
                return
            }
            let input = evhttp_request_get_input_buffer(request)
            let count = evbuffer_get_length(input)
            var body = [UInt8](repeating: 0, count: count)
            evbuffer_remove(input, &body, count)
            response = Response(status: Int(evhttp_request_get_response_code(request)), body: body)
        }
    }

    func send() throws(OAuthError) -> Response {
        let outcome = Monitor<Result<Response, OAuthError>?>(nil)
        // libevent writes without MSG_NOSIGNAL. A thread of its own can block SIGPIPE without affecting the caller.
        HostThread("oauth-request") {
            var signals = sigset_t()
            sigaddset(&signals, SIGPIPE)
            pthread_sigmask(SIG_BLOCK, &signals, nil)
            let result = Result { () throws(OAuthError) in try tryAddresses() }
            outcome.withLock { $0 = result }
        }.join()
        return try outcome.wait { $0 }.get()
    }

    private func tryAddresses() throws(OAuthError) -> Response {
        var context: TLSContext?
        do throws(TLSError) {
            if remote.usesTLS { context = try TLSContext(tls, role: .client) }
        } catch {
            throw OAuthError(error.description)
        }
        var problem = OAuthError("the host name does not resolve", isTransient: true)
        for address in addresses().prefix(Self.addressesMax) {
            do throws(OAuthError) {
                return try exchange(
                    with: address, context.map { TLSHandle(context: $0, peerHost: remote.host) })
            } catch {
                if !error.isTransient { throw error }
                problem = error
            }
        }
        throw problem
    }

    /// libevent would try only the first address.
    private func addresses() -> [String] {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(remote.host, nil, &hints, &list) == 0, let list else { return [] }
        defer { freeaddrinfo(list) }
        return sequence(first: list) { $0.pointee.ai_next }.compactMap { entry in
            var text = [CChar](repeating: 0, count: 128)
            guard
                getnameinfo(
                    entry.pointee.ai_addr, entry.pointee.ai_addrlen, &text, 128, nil, 0, NI_NUMERICHOST) == 0
            else { return nil }
            return String(
                decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
    }

    private func exchange(with address: String, _ handle: TLSHandle?) throws(OAuthError) -> Response {
        let exhausted = OAuthError("the process is out of descriptors or memory", isTransient: true)
        guard let base = event_base_new() else { throw exhausted }
        let progress = Progress(base: base)
        defer {
            event_base_free(base)
            withExtendedLifetime((handle, progress)) {}
        }
        let options = Int32(BEV_OPT_CLOSE_ON_FREE.rawValue | BEV_OPT_DEFER_CALLBACKS.rawValue)
        let ssl = handle?.retainedPointer()
        let stream =
            ssl == nil
            ? bufferevent_socket_new(base, -1, options)
            : bufferevent_openssl_socket_new(base, -1, ssl, BUFFEREVENT_SSL_CONNECTING, options)
        guard let stream,
            let connection = evhttp_connection_base_bufferevent_new(base, nil, stream, address, remote.port)
        else { throw exhausted }
        defer { evhttp_connection_free(connection) }
        if let ssl {
            // Some servers end the body by closing without a TLS alert. Truncated JSON fails to parse anyway.
            SSL_set_options(ssl, Self.ignoresUnexpectedEOF)
            bufferevent_openssl_set_allow_dirty_shutdown(stream, 1)
        }
        evhttp_connection_set_max_headers_size(connection, 64 << 10)
        evhttp_connection_set_max_body_size(connection, OAuthEndpoint.bytesMax)

        let target = remote.path + (remote.query.map { "?\($0)" } ?? "")
        var timeout = timeval(tv_sec: Int(timeoutMs / 1000), tv_usec: Int(timeoutMs % 1000) * 1000)
        event_base_loopexit(base, &timeout)
        guard let request = makeRequest(progress),
            evhttp_make_request(connection, request, body == nil ? EVHTTP_REQ_GET : EVHTTP_REQ_POST, target)
                == 0
        else { throw OAuthError("cannot connect", isTransient: true) }
        event_base_dispatch(base)

        if let response = progress.response { return response }
        if let ssl, tls.verifiesServer, SSL_get_verify_result(ssl) != X509_V_OK {
            let reason = String(cString: X509_verify_cert_error_string(SSL_get_verify_result(ssl)))
            throw OAuthError(
                "the server's certificate was rejected (\(reason)); to trust a private authority, "
                    + "set the option ssl.truststore.location in sasl.jaas.config")
        }
        throw OAuthError(progress.problem, isTransient: true)
    }

    private func makeRequest(_ progress: Progress) -> UnsafeMutablePointer<evhttp_request>? {
        let context = Unmanaged.passUnretained(progress).toOpaque()
        guard let request = evhttp_request_new({ Progress.from($1).finished($0) }, context) else {
            return nil
        }
        evhttp_request_set_error_cb(request) { Progress.from($1).failed($0) }
        let common: [(name: String, value: String)] = [
            ("Host", remote.authority), ("Accept", "application/json, application/jwk-set+json"),
            ("Connection", "close"),
            ("User-Agent", "needletail"),
        ]
        for (name, value) in common + headers {
            evhttp_add_header(evhttp_request_get_output_headers(request), name, value)
        }
        if let body { evbuffer_add(evhttp_request_get_output_buffer(request), body, body.utf8.count) }
        return request
    }
}

extension HTTPRequest.Response {
    /// Server errors and rate limits may pass; other refusals need a change of configuration.
    func failure(detail: String? = nil) -> OAuthError {
        OAuthError(
            "the server responded with HTTP status \(status)" + (detail.map { " (\($0))" } ?? ""),
            isTransient: status >= 500 || status == 429)
    }
}
