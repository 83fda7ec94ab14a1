import CEvent
import Glibc

/// Why a key set or a token could not be loaded. The message contains no secret.
package struct OAuthError: Error, Sendable, CustomStringConvertible {
    package let description: String
    /// Whether another attempt may succeed without a change of configuration.
    let isTransient: Bool

    init(_ description: String, isTransient: Bool = false) {
        self.description = description
        self.isTransient = isTransient
    }
}

/// The `file:`, `http:` or `https:` URL of a key set or a token endpoint.
package enum OAuthEndpoint: Equatable, Sendable, CustomStringConvertible {
    package struct Remote: Equatable, Sendable {
        let usesTLS: Bool
        /// An IPv6 address has no brackets.
        let host: String
        let port: UInt16
        /// The value of the Host header.
        let authority: String
        let path: String
        let query: String?
    }

    case file(String)
    case remote(Remote)

    /// For a response or a file.
    static let bytesMax: Int = 1 << 20

    package init(_ url: String) throws(OAuthError) {
        let invalid = OAuthError(
            "expected a URL that starts with https://, http:// or file:/, with special characters percent-encoded"
        )
        guard let parsed = evhttp_uri_parse(url) else { throw invalid }
        defer { evhttp_uri_free(parsed) }
        func text(_ part: UnsafePointer<CChar>?) -> String? { part.map { String(cString: $0) } }
        let scheme = text(evhttp_uri_get_scheme(parsed))?.lowercased()
        let host = text(evhttp_uri_get_host(parsed)) ?? ""
        let path = text(evhttp_uri_get_path(parsed)) ?? ""
        guard evhttp_uri_get_userinfo(parsed) == nil else {
            throw OAuthError("the URL must not contain credentials")
        }
        if scheme == "file" {
            guard host.isEmpty || host == "localhost", !path.isEmpty,
                let decoded = evhttp_uridecode(path, 0, nil)
            else { throw invalid }
            defer { free(decoded) }
            self = .file(String(cString: decoded))
            return
        }
        guard scheme == "http" || scheme == "https", !host.isEmpty else { throw invalid }
        let port = UInt16(exactly: evhttp_uri_get_port(parsed))
        self = .remote(
            Remote(
                usesTLS: scheme == "https", host: host.filter { $0 != "[" && $0 != "]" },
                port: port ?? (scheme == "https" ? 443 : 80), authority: port.map { "\(host):\($0)" } ?? host,
                path: path.isEmpty ? "/" : path, query: text(evhttp_uri_get_query(parsed))))
    }

    /// Without the query, which may hold a secret.
    package var description: String {
        switch self {
        case .file(let path): path
        case .remote(let remote): "\(remote.usesTLS ? "https" : "http")://\(remote.authority)\(remote.path)"
        }
    }

    static func read(file path: String) throws(OAuthError) -> [UInt8] {
        func failure() -> OAuthError {
            OAuthError("cannot read \(path): \(String(cString: strerror(errno)))")
        }
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure() }
        defer { close(descriptor) }
        var contents: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16384)
        while contents.count <= bytesMax {
            let count = Glibc.read(descriptor, &chunk, 16384)
            if count == 0 { return contents }
            if count < 0 && errno != EINTR { throw failure() }
            contents += chunk.prefix(max(count, 0))
        }
        throw OAuthError("\(path) is larger than \(bytesMax) bytes")
    }
}
