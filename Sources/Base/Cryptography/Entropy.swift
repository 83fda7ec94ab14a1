import CCrypto
import Vocabulary

/// The source of nonces, salts and token ids. The simulator substitutes a seeded one.
package struct Entropy: Sendable {
    private let generate: @Sendable (Int) -> [UInt8]

    package init(_ generate: @escaping @Sendable (_ count: Int) -> [UInt8]) { self.generate = generate }

    package func bytes(_ count: Int) -> [UInt8] { generate(count) }

    /// OpenSSL's cryptographically secure generator.
    package static let system: Entropy = Entropy { count in
        var bytes = [UInt8](repeating: 0, count: count)
        invariant(RAND_bytes(&bytes, Int32(count)) == 1, "OpenSSL has no source of randomness")
        return bytes
    }
}
