/// `host:port`, with an IPv6 address in brackets (RFC 3986).
package func hostAndPort(_ host: String, _ port: some BinaryInteger) -> String {
    host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
}
