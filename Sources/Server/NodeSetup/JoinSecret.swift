import Cryptography
import HTTPClients

/// A join token as its holder has it: `ntjoin1.ID.SECRET.PIN`. The pin is the fingerprint of the cluster's CA.
package struct JoinSecret: Sendable {
    package static let lifetimeMs: Int64 = 86_400_000
    private static let prefix: String = "ntjoin1"

    package let id: String
    let secret: String
    package var pin: String

    package init(pin: String = "") {
        (id, secret, self.pin) = (Text.hex(Entropy.system.bytes(6)), Text.hex(Entropy.system.bytes(20)), pin)
    }

    package init?(parsing text: String) {
        let fields: [String] = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard fields.map(\.utf8.count) == [Self.prefix.utf8.count, 12, 40, 64], fields[0] == Self.prefix,
            fields.dropFirst().joined().utf8.allSatisfy("0123456789abcdef".utf8.contains)
        else { return nil }
        (id, secret, pin) = (fields[1], fields[2], fields[3])
    }

    package var text: String { [Self.prefix, id, secret, pin].joined(separator: ".") }
    package var hash: String { Self.hash(of: secret) }

    static func hash(of secret: String) -> String { Text.hex(HashFunction.sha256.hash(Array(secret.utf8))) }
}
