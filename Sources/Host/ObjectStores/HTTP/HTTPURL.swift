import Ports

struct HTTPURL: Sendable {
    struct Origin: Hashable, Sendable {
        let usesTLS: Bool
        let host: String
        let port: UInt16

        /// The value of the Host header.
        var authority: String {
            (host.contains(":") ? "[\(host)]" : host) + (port == (usesTLS ? 443 : 80) ? "" : ":\(port)")
        }
    }

    let origin: Origin
    private(set) var path: String = "/"

    init(secureHost: String) { origin = Origin(usesTLS: true, host: secureHost, port: 443) }

    /// - Parameter setting: where the text came from, for the error.
    init(_ text: String, setting: String) throws(ObjectError) {
        let invalid = ObjectError(
            .refused, "\(setting) must be a URL such as https://host:9000, without a user name")
        let usesTLS = text.hasPrefix("https://")
        guard usesTLS || text.hasPrefix("http://"), text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw invalid
        }
        let rest = text.dropFirst(usesTLS ? 8 : 7)
        var host = rest.prefix { $0 != "/" }
        if host.endIndex < rest.endIndex { path = String(rest[host.endIndex...]) }
        var port: UInt16? = usesTLS ? 443 : 80
        if !host.hasSuffix("]"), let colon = host.lastIndex(of: ":") {
            (host, port) = (host[..<colon], UInt16(host[colon...].dropFirst()))
        }
        let isIPv6 = host.hasPrefix("[") && host.hasSuffix("]")
        if isIPv6 { host = host.dropFirst().dropLast() }
        guard let port, port > 0, Text.isWord(host, punctuation: isIPv6 ? ":." : "-_.") else { throw invalid }
        origin = Origin(usesTLS: usesTLS, host: host.lowercased(), port: port)
    }

    /// A URL whose path can be extended and signed.
    init(base text: String, setting: String) throws(ObjectError) {
        try self.init(text, setting: setting)
        guard Text.isWord(path, punctuation: "-_./~") else {
            throw ObjectError(.refused, "\(setting) must have no query and no special characters in its path")
        }
    }

    /// - Parameter suffix: starts with a slash.
    func appending(_ suffix: String) -> HTTPURL {
        var url = self
        url.path = (path.hasSuffix("/") ? String(path.dropLast()) : path) + suffix
        return url
    }
}
