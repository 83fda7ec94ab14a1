/// The encodings that URLs, headers and signatures use.
package enum Text {
    package static func hex(_ bytes: [UInt8]) -> String {
        let digits = Array("0123456789abcdef".utf8)
        var text: [UInt8] = []
        for byte in bytes {
            text.append(digits[Int(byte >> 4)])
            text.append(digits[Int(byte & 15)])
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Not empty, and only ASCII letters, digits and `punctuation`.
    package static func isWord(_ text: some StringProtocol, punctuation: String) -> Bool {
        !text.isEmpty && text.utf8.allSatisfy { isAlphanumeric($0) || punctuation.utf8.contains($0) }
    }

    package static func trimmed(_ text: some StringProtocol) -> String {
        var bytes = Array(text.utf8).drop { $0 <= 0x20 }
        while let last = bytes.last, last <= 0x20 { bytes.removeLast() }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// A query string or form in SigV4's canonical order and encoding.
    package static func query(_ parameters: [String: String]) -> String {
        parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\(percentEncoded($0.value))" }.joined(
            separator: "&")
    }

    /// A path in SigV4's canonical encoding.
    package static func path(_ text: String) -> String { percentEncoded(text, except: "-_.~/") }

    static func percentDecoded(_ text: Substring) -> [UInt8] {
        var (bytes, rest) = ([UInt8](), Array(text.utf8)[...])
        while let byte = rest.popFirst() {
            let escaped =
                byte == UInt8(ascii: "%") && rest.count >= 2
                ? UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) : nil
            bytes.append(escaped ?? byte)
            if escaped != nil { rest.removeFirst(2) }
        }
        return bytes
    }

    package static func percentEncoded(_ text: String, except plain: String = "-_.~") -> String {
        text.utf8.map { byte -> String in
            isAlphanumeric(byte) || plain.utf8.contains(byte)
                ? String(UnicodeScalar(byte)) : "%" + hex([byte]).uppercased()
        }.joined()
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        (byte >= 0x30 && byte <= 0x39) || (byte | 0x20 >= 0x61 && byte | 0x20 <= 0x7A)
    }

    /// Nil if a % lacks its two hexadecimal digits.
    package static func strictlyPercentDecoded(_ text: Substring) -> [UInt8]? {
        let escapes = text.utf8.split(separator: UInt8(ascii: "%"), omittingEmptySubsequences: false)
            .dropFirst()
        let isHex = { (byte: UInt8) in Character(Unicode.Scalar(byte)).isHexDigit }
        return escapes.allSatisfy { $0.prefix(2).count(where: isHex) == 2 } ? percentDecoded(text) : nil
    }
}
