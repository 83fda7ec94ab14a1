import Vocabulary

/// The addresses under which brokers reach each other. All can change at once.
struct BrokerAddresses {
    /// A machine on which nothing listens.
    private static let stranger = HostID(999)

    private var subnet = 0
    /// Name lookups do not return before this instant.
    private(set) var resolvesAt = Instant(nanoseconds: 0)

    func address(ofBroker number: Int) -> String { "10.\(subnet).0.\(number)" }

    /// The machine that has this address now; nil if it is not an address.
    func host(at address: String) -> HostID? {
        let parts = address.split(separator: ".").compactMap { Int($0) }
        guard parts.count == 4, parts[0] == 10, parts[2] == 0 else { return HostID(address: address) }
        return parts[1] == subnet ? .broker(parts[3]) : Self.stranger
    }

    mutating func changeAll(resolvingAt instant: Instant) {
        subnet += 1
        resolvesAt = instant
    }
}
