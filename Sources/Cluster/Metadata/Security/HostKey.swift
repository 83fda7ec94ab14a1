import Vocabulary

/// A client address in a form that does not depend on its spelling.
///
/// Java prints the IPv6 loopback address as `0:0:0:0:0:0:0:1` and `inet_ntop` prints it as `::1`. An ACL that was
/// written for one must match the other.
enum HostKey: Hashable, Sendable {
    /// An IPv4 address has its IPv4-mapped form here.
    case address(high: UInt64, low: UInt64)
    case text(ExactText)

    private static let mappedPrefix: UInt64 = 0xFFFF_0000_0000

    init(_ host: String) {
        if let address = Self.parseIPv4(host.utf8) {
            self = .address(high: 0, low: Self.mappedPrefix | address)
        } else if let groups = Self.parseIPv6(host.utf8.prefix { $0 != UInt8(ascii: "%") }) {
            self = .address(
                high: groups[..<4].reduce(0) { $0 << 16 | $1 }, low: groups[4...].reduce(0) { $0 << 16 | $1 })
        } else {
            self = .text(host.exact)
        }
    }

    private static func parseIPv4(_ text: some Sequence<UInt8>) -> UInt64? {
        var (address, part, digits, dots): (UInt64, UInt64, Int, Int) = (0, 0, 0, 0)
        for byte in text {
            if byte == UInt8(ascii: "."), digits > 0, dots < 3 {
                (address, part, digits, dots) = (address << 8 | part, 0, 0, dots + 1)
                continue
            }
            // A leading zero means octal to some parsers, so such a part is not accepted.
            guard byte >= 0x30, byte <= 0x39, digits == 0 || part > 0 else { return nil }
            (part, digits) = (part * 10 + UInt64(byte - 0x30), digits + 1)
            if part > 255 { return nil }
        }
        return dots == 3 && digits > 0 ? address << 8 | part : nil
    }

    /// The eight 16-bit groups (RFC 4291, section 2.2).
    private static func parseIPv6(_ text: some Sequence<UInt8>) -> [UInt64]? {
        var fields = Array(text).split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        guard fields.count >= 3 else { return nil }
        // A leading or trailing `::` leaves two empty fields for one gap.
        if fields[0].isEmpty {
            guard fields[1].isEmpty else { return nil }
            fields.removeFirst()
        }
        if fields[fields.count - 1].isEmpty {
            guard fields[fields.count - 2].isEmpty else { return nil }
            fields.removeLast()
        }
        var groups: [UInt64] = []
        var gap: Int?
        for (index, field) in fields.enumerated() {
            if field.isEmpty {
                guard gap == nil else { return nil }
                gap = groups.count
            } else if index == fields.count - 1, let address = parseIPv4(field) {
                groups += [address >> 16, address & 0xFFFF]
            } else if field.count <= 4, field.allSatisfy({ $0 >= 0x30 }),
                let group = UInt64(String(decoding: field, as: UTF8.self), radix: 16)
            {
                groups.append(group)
            } else {
                return nil
            }
        }
        guard let gap else { return groups.count == 8 ? groups : nil }
        guard groups.count < 8 else { return nil }
        groups.insert(contentsOf: repeatElement(0, count: 8 - groups.count), at: gap)
        return groups
    }
}

/// Whether `text` is an IPv4 or IPv6 address.
package func isIPAddress(_ text: String) -> Bool {
    if case .address = HostKey(text) { true } else { false }
}

/// One spelling for each address, the one that `inet_ntop` uses, with IPv4-mapped addresses as IPv4. Any other text
/// is returned unchanged.
package func canonicalAddress(_ text: String) -> String {
    guard case .address(let high, let low) = HostKey(text) else { return text }
    if high == 0, low >> 32 == 0xFFFF {
        return [24, 16, 8, 0].map { (shift: UInt64) in String(low >> shift & 0xFF) }.joined(separator: ".")
    }
    let groups = [high, low].flatMap { half in
        [48, 32, 16, 0].map { (shift: UInt64) in half >> shift & 0xFFFF }
    }
    var longest = 0..<0
    for start in groups.indices {
        let run = start..<(groups[start...].firstIndex { $0 != 0 } ?? 8)
        if run.count > max(longest.count, 1) { longest = run }
    }
    func joined(_ part: ArraySlice<UInt64>) -> String {
        part.map { String($0, radix: 16) }.joined(separator: ":")
    }
    if longest.isEmpty { return joined(groups[...]) }
    return joined(groups[..<longest.lowerBound]) + "::" + joined(groups[longest.upperBound...])
}
