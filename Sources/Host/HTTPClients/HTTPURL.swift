package struct HTTPURL: Equatable, Sendable {
    package struct Origin: Hashable, Sendable {
        package let usesTLS: Bool
        package let host: String
        package let port: UInt16

        /// The value of the Host header.
        package var authority: String {
            (host.contains(":") ? "[\(host)]" : host) + (port == (usesTLS ? 443 : 80) ? "" : ":\(port)")
        }
    }

    package let origin: Origin
    package private(set) var path: String = "/"

    package init(host: String, port: UInt16, usesTLS: Bool, path: String) {
        (origin, self.path) = (Origin(usesTLS: usesTLS, host: host, port: port), path)
    }

    package init(secureHost: String) { self.init(host: secureHost, port: 443, usesTLS: true, path: "/") }

    package init?(_ text: String) {
        let usesTLS = text.hasPrefix("https://")
        guard usesTLS || text.hasPrefix("http://"), text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            return nil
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
        guard let port, port > 0, Text.isWord(host, punctuation: isIPv6 ? ":." : "-_.") else { return nil }
        origin = Origin(usesTLS: usesTLS, host: host.lowercased(), port: port)
    }

    /// The same URL at a subdomain of its host.
    package func prefixingHost(with label: String) -> HTTPURL {
        HTTPURL(host: "\(label).\(origin.host)", port: origin.port, usesTLS: origin.usesTLS, path: path)
    }

    /// - Parameter suffix: starts with a slash.
    package func appending(_ suffix: String) -> HTTPURL {
        var url = self
        url.path = (path.hasSuffix("/") ? String(path.dropLast()) : path) + suffix
        return url
    }
}
