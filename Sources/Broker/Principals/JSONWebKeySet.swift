package import Authentication
import Cryptography
import JSONValues
import Synchronization
import Vocabulary

/// The signing keys of an identity provider (RFC 7517).
package struct JSONWebKeySet: Sendable {
    struct Key: Sendable {
        let id: String?
        /// If set, the only algorithm for which the key may be used.
        let algorithm: String?
        let publicKey: PublicKey
    }

    /// RFC 7518, section 3.3, sets the minimum. The maximum limits the cost of one verification.
    private static let rsaBits: ClosedRange<Int> = 2048...8192
    private static let curves: [String: PublicKey.Kind] = [
        "P-256": .p256, "P-384": .p384, "P-521": .p521, "Ed25519": .ed25519, "Ed448": .ed448,
    ]

    let keys: [Key]

    package init() { keys = [] }

    /// Skips keys that cannot verify signatures, as section 5 requires, and fails if none is left.
    package init(parsing bytes: [UInt8], allowsEmpty: Bool = false) throws(SecurityConfigurationError) {
        guard let entries = JSON(parsing: bytes)?["keys"]?.array else {
            throw SecurityConfigurationError("The key set is not a JSON object with a \"keys\" array.")
        }
        keys = entries.compactMap { entry in
            guard Self.isForSignatures(entry), let key = Self.publicKey(entry) else { return nil }
            return Key(id: entry["kid"]?.string, algorithm: entry["alg"]?.string, publicKey: key)
        }
        guard allowsEmpty || !keys.isEmpty else {
            throw SecurityConfigurationError(
                "The key set has no usable signing key. Supported are RSA with 2048 to 8192 bits, "
                    + "P-256, P-384, P-521, Ed25519 and Ed448.")
        }
    }

    package var count: Int { keys.count }
    package var keyIDs: [String] { keys.compactMap(\.id) }

    private static func isForSignatures(_ entry: JSON) -> Bool {
        (entry["use"] ?? .string("sig")) == .string("sig")
            && entry["key_ops"]?.array?.contains(.string("verify")) != false
    }

    private static func publicKey(_ entry: JSON) -> PublicKey? {
        func bytes(_ name: String) -> [UInt8]? {
            // Some providers pad these values, or use the standard alphabet.
            guard let text = entry[name]?.string else { return nil }
            return Base64.decode(text.fields(separatedBy: "=")[0], alphabet: .url) ?? Base64.decode(text)
        }
        let curve = entry["crv"]?.string.flatMap { curves[$0] }
        switch entry["kty"]?.string {
        case "RSA":
            guard let modulus = bytes("n"), let exponent = bytes("e"),
                let key = PublicKey.rsa(modulus: modulus, exponent: exponent), rsaBits.contains(key.bits)
            else { return nil }
            return key
        case "EC":
            guard let curve, let x = bytes("x"), let y = bytes("y") else { return nil }
            return PublicKey.ellipticCurve(curve, x: x, y: y)
        case "OKP":
            guard let curve, let point = bytes("x") else { return nil }
            return PublicKey.edwardsCurve(curve, point: point)
        default: return nil
        }
    }
}

/// A key set that event loops read while another thread replaces it.
package final class SharedKeySet: Sendable {
    private let keys: Mutex<JSONWebKeySet>
    /// Called on an event loop when a token names a key that the set lacks. It must not block.
    let onUnknownKey: @Sendable () -> Void

    package init(_ keys: JSONWebKeySet = JSONWebKeySet(), onUnknownKey: @escaping @Sendable () -> Void = {}) {
        self.keys = Mutex(keys)
        self.onUnknownKey = onUnknownKey
    }

    package var current: JSONWebKeySet { keys.withLock { $0 } }

    package func replace(with newKeys: JSONWebKeySet) { keys.withLock { $0 = newKeys } }
}
