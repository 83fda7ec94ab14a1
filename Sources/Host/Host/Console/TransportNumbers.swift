/// The TLS and connection rate metrics at the moment of a scrape.
package struct TransportNumbers: Sendable {
    /// By listener name.
    package var tls: [String: ListenerTLS.Numbers] = [:]
    package var rates: ConnectionRates.Numbers = ConnectionRates.Numbers()

    package init() {}
}
