import Cryptography
import Vocabulary

// Text handling that the mechanisms share. It works on UTF-8, so a combining mark cannot hide a separator.

extension String {
    package func fields(separatedBy separator: Unicode.Scalar, maxSplits: Int = .max) -> [String] {
        exact.split(separator: separator, maxSplits: maxSplits, omittingEmptySubsequences: false)
    }

    /// The fields of a peer's message. Empty if it has more than any client sends.
    func limitedFields(separatedBy separator: Unicode.Scalar) -> [String] {
        let fieldsMax = 64
        let parts = fields(separatedBy: separator, maxSplits: fieldsMax)
        return parts.count <= fieldsMax ? parts : []
    }

    /// The rest of the string, if it starts with `prefix`.
    package func removing(prefix: String) -> String? {
        exact.hasPrefix(prefix) ? String(decoding: utf8.dropFirst(prefix.utf8.count), as: UTF8.self) : nil
    }
}

extension UInt8 {
    package var isASCIILetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
    package var isASCIIDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    package var isASCIIWhitespace: Bool { self == 0x20 || (0x09...0x0D).contains(self) }
    var isVisibleASCII: Bool { (0x21...0x7E).contains(self) }
}

extension Entropy {
    /// 192 random bits as printable text without commas or quotes.
    func nonce() -> String { Base64.encode(bytes(24), alphabet: .url) }
}

/// A name in which `,` is written `=2C` and `=` is written `=3D` (RFC 5801).
enum SASLName {
    static func encode(_ name: String) -> String {
        name.fields(separatedBy: "=").joined(separator: "=3D").fields(separatedBy: ",").joined(
            separator: "=2C")
    }

    static func decode(_ text: String) -> String? {
        let parts = text.limitedFields(separatedBy: "=")
        guard !text.isEmpty, !parts.isEmpty, !text.utf8.contains(0) else { return nil }
        var name = parts[0]
        for part in parts.dropFirst() {
            if let rest = part.removing(prefix: "2C") {
                name += "," + rest
            } else if let rest = part.removing(prefix: "3D") {
                name += "=" + rest
            } else {
                return nil
            }
        }
        return name
    }
}

/// The header of a client's first message in SCRAM and OAUTHBEARER (RFC 5801, section 4).
struct GS2Header: Sendable {
    /// As the client sent it.
    let text: String
    let authorizationID: String?

    static func split(_ message: [UInt8]) throws(SASLFailure) -> (header: GS2Header, rest: String) {
        let fields = String(validating: message, as: UTF8.self)?.fields(separatedBy: ",", maxSplits: 2) ?? []
        guard fields.count == 3 else {
            throw .malformed("The first message does not start with a GS2 header.")
        }
        // "y" says that the client could bind to the channel but sees no -PLUS mechanism, which is correct.
        guard fields[0] == "n" || fields[0] == "y" else {
            throw .malformed("Channel binding is not supported.")
        }
        let authorizationID = fields[1].removing(prefix: "a=").flatMap(SASLName.decode)
        guard fields[1].isEmpty || authorizationID != nil else {
            throw .malformed("The authorization id is malformed.")
        }
        return (GS2Header(text: "\(fields[0]),\(fields[1]),", authorizationID: authorizationID), fields[2])
    }
}
