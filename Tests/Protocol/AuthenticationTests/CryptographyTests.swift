import Cryptography
import Testing
import Vocabulary

struct CryptographyTests {
    @Test(arguments: [
        ("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foob", "Zm9vYg=="),
        ("foobar", "Zm9vYmFy"),
    ])
    func `Base64 matches the vectors of RFC 4648`(plain: String, encoded: String) {
        #expect(Base64.encode(bytes(plain)) == encoded)
        #expect(Base64.decode(encoded) == bytes(plain))
    }

    @Test(arguments: ["Zg", "Zg=", "Zh==", "Z===", "====", "Zg==Zg==", "Zm9 ", "-_-_", "Zm9é"])
    func `Base64 refuses every other spelling`(encoded: String) { #expect(Base64.decode(encoded) == nil) }

    @Test func `the URL alphabet has its own symbols and no padding`() {
        #expect(Base64.encode([0xFB, 0xFF], alphabet: .url) == "-_8")
        #expect(Base64.decode("-_8", alphabet: .url) == [0xFB, 0xFF])
        #expect(Base64.decode("-_8=", alphabet: .url) == nil)
        #expect(Base64.decode("+/8", alphabet: .url) == nil)
    }

    @Test func `HMAC matches test case 2 of RFC 4231`() {
        let code = HashFunction.sha256.hmac(bytes("what do ya want for nothing?"), key: bytes("Jefe"))
        #expect(hexadecimal(code) == "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843")
    }

    @Test func `PBKDF2 matches the vector of RFC 7914`() {
        let key = HashFunction.sha256.pbkdf2(password: bytes("passwd"), salt: bytes("salt"), iterations: 1)
        #expect(hexadecimal(key) == "55ac046e56e3089fec1691c22544b605f94185216dde0465e68b9d57c20dacbc")
    }

    @Test func `empty keys, passwords and salts are valid input`() {
        #expect(hexadecimal(HashFunction.sha256.hmac([], key: [])).hasPrefix("b613679a0814d9ec"))
        #expect(HashFunction.sha512.pbkdf2(password: [], salt: [], iterations: 2).count == 64)
    }

    @Test func `a prefix of a secret does not equal it`() {
        #expect(constantTimeEqual([1, 2], [1, 2]))
        #expect(!constantTimeEqual([1, 2], [1]))
        #expect(!constantTimeEqual([], [1]))
        #expect(!constantTimeEqual([1, 2], [1, 3]))
    }

    @Test func `keys that would verify forged signatures are refused`() {
        #expect(PublicKey.rsa(modulus: [UInt8](repeating: 0xFF, count: 256), exponent: [1]) == nil)
        #expect(PublicKey.ellipticCurve(.p256, x: [1], y: [1]) == nil)
    }
}
