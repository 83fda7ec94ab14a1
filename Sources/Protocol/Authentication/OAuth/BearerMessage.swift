/// The client's first message in OAUTHBEARER (RFC 7628, section 3.1), with the extensions of KIP-342.
package struct BearerMessage {
    static let separator: UInt8 = 1

    let token: String
    private(set) var authorizationID: String?
    private let extensions: [String: String]

    init(token: String, extensions: [String: String]) {
        self.token = token
        self.extensions = extensions
    }

    init(parsing message: [UInt8]) throws(SASLFailure) {
        let (header, rest) = try GS2Header.split(message)
        let fields = rest.limitedFields(separatedBy: Unicode.Scalar(Self.separator))
        guard fields.count >= 4, fields[0].isEmpty, fields.suffix(2).allSatisfy(\.isEmpty) else {
            throw .malformed("The OAUTHBEARER message is malformed.")
        }
        var pairs: [String: String] = [:]
        for field in fields.dropFirst().dropLast(2) {
            let pair = field.fields(separatedBy: "=", maxSplits: 1)
            guard pair.count == 2, Self.isPair(pair[0], pair[1]),
                pairs.updateValue(pair[1], forKey: pair[0]) == nil
            else { throw .malformed("The OAUTHBEARER message has a malformed or repeated key.") }
        }
        guard let token = pairs.removeValue(forKey: "auth").flatMap(Self.token(inAuthorization:)) else {
            throw .malformed("The OAUTHBEARER message has no bearer token.")
        }
        self.token = token
        authorizationID = header.authorizationID
        extensions = pairs
    }

    var bytes: [UInt8] {
        let pairs = ["auth=Bearer \(token)"] + extensions.map { "\($0.key)=\($0.value)" }.sorted()
        return Array("n,,\u{1}\(pairs.joined(separator: "\u{1}"))\u{1}\u{1}".utf8)
    }

    /// Whether a client may send this extension.
    package static func isExtension(name: String, value: String) -> Bool {
        name != "auth" && isPair(name, value)
    }

    private static func isPair(_ name: String, _ value: String) -> Bool {
        !name.isEmpty && name.utf8.allSatisfy(\.isASCIILetter) && !value.isEmpty
            && value.utf8.allSatisfy { $0.isVisibleASCII || $0.isASCIIWhitespace }
    }

    private static func token(inAuthorization value: String) -> String? {
        let words = value.limitedFields(separatedBy: " ").filter { !$0.isEmpty }
        return words.count == 2 && words[0].lowercased() == "bearer" ? words[1] : nil
    }
}
