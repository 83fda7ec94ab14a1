import Cryptography

/// The raw values are those of Kafka's protocol (KIP-554).
package enum ScramMechanism: Int8, CaseIterable, Sendable {
    case sha256 = 1
    case sha512 = 2

    /// The iteration counts that Kafka accepts for a credential.
    package static let iterationRange: ClosedRange<Int32> = 4096...16384
    package static let defaultIterations: Int32 = 4096
    /// The length of new salts, and so of the salts that unknown users get.
    package static let saltLength: Int = 32

    package init?(name: String) {
        guard let mechanism = SASLMechanism(rawValue: name)?.scram else { return nil }
        self = mechanism
    }

    package var sasl: SASLMechanism { self == .sha256 ? .scramSHA256 : .scramSHA512 }
    package var name: String { sasl.rawValue }
    /// The length of a salted password and of the stored keys.
    package var keyLength: Int { hashFunction.length }
    var hashFunction: HashFunction { self == .sha256 ? .sha256 : .sha512 }

    /// Like Kafka, this uses the password's UTF-8 without SASLprep.
    package func saltedPassword(_ password: String, salt: [UInt8], iterations: Int32) -> [UInt8] {
        hashFunction.pbkdf2(password: Array(password.utf8), salt: salt, iterations: iterations)
    }

    func clientKey(saltedPassword: [UInt8]) -> [UInt8] {
        hashFunction.hmac(Array("Client Key".utf8), key: saltedPassword)
    }

    /// Combines a key with the client's signature. That turns the client key into the proof, and back.
    func masking(_ key: [UInt8], storedKey: [UInt8], transcript: [UInt8]) -> [UInt8] {
        zip(key, hashFunction.hmac(transcript, key: storedKey)).map { $0 ^ $1 }
    }
}

/// What a server stores in place of a password (RFC 5802, section 3).
package struct ScramCredential: Equatable, Sendable {
    package let salt: [UInt8]
    package let storedKey: [UInt8]
    package let serverKey: [UInt8]
    package let iterations: Int32

    package init(salt: [UInt8], storedKey: [UInt8], serverKey: [UInt8], iterations: Int32) {
        self.salt = salt
        self.storedKey = storedKey
        self.serverKey = serverKey
        self.iterations = iterations
    }

    package init(_ mechanism: ScramMechanism, salt: [UInt8], saltedPassword: [UInt8], iterations: Int32) {
        self.init(
            salt: salt,
            storedKey: mechanism.hashFunction.hash(mechanism.clientKey(saltedPassword: saltedPassword)),
            serverKey: mechanism.hashFunction.hmac(Array("Server Key".utf8), key: saltedPassword),
            iterations: iterations)
    }

    /// Runs PBKDF2.
    package init(_ mechanism: ScramMechanism, password: String, salt: [UInt8], iterations: Int32) {
        let salted = mechanism.saltedPassword(password, salt: salt, iterations: iterations)
        self.init(mechanism, salt: salt, saltedPassword: salted, iterations: iterations)
    }

    /// A stand-in for a name without a credential. Its salt is stable, and no password matches it.
    static func decoy(_ mechanism: ScramMechanism, name: String, isToken: Bool, key: [UInt8])
        -> ScramCredential
    {
        let label: [UInt8] = [UInt8(mechanism.rawValue), isToken ? 1 : 0]
        return ScramCredential(
            salt: HashFunction.sha256.hmac(label + Array(name.utf8), key: key), storedKey: [], serverKey: [],
            iterations: ScramMechanism.defaultIterations)
    }
}
