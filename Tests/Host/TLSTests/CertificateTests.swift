import Glibc
import TLS
import Testing
import Vocabulary

struct CertificateTests {
    private let authority: CertificateAuthority
    private let issued: IssuedCertificate

    init() throws {
        authority = try CertificateAuthority(subject: "Test CA", days: 30)
        issued = try authority.issue(
            .server, subject: #"CN=broker, O=Smith\, Sons"#, hosts: ["a.example", "10.0.0.1", "::1"], days: 2,
            notBeforeMs: 86_400_000)
    }

    /// Loads a key store file with these contents.
    private func load(_ bytes: [UInt8], password: String? = nil) throws(TLSError) -> TLSContext {
        var template = Array("/tmp/needletail-test-XXXXXX".utf8CString)
        let descriptor = mkstemp(&template)
        defer { unlink(template) }
        precondition(write(descriptor, bytes, bytes.count) == bytes.count && close(descriptor) == 0)
        var settings = TLSSettings()
        settings.keyStore = .file(
            String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self))
        settings.keyStorePassword = password
        return try TLSContext(settings, role: .server)
    }

    private func problem(_ bytes: [UInt8], password: String? = nil) -> String {
        #expect(throws: TLSError.self) { try load(bytes, password: password) }?.message ?? ""
    }

    @Test func `an issued certificate says what was asked for`() {
        let info = issued.info
        #expect(info.subject == #"CN=broker,O=Smith\, Sons"# && info.issuer == "CN=Test CA")
        #expect(info.hosts == ["a.example", "10.0.0.1", "::1"] && info.keyType == "EC 256")
        #expect(info.notBefore == "1970-01-02T00:00:00Z" && info.notAfter == "1970-01-04T00:00:00Z")
        #expect(!info.isAuthority && authority.info.isAuthority)
        #expect(info.validityProblem(atMs: 100_000_000) == nil && info.validityProblem(atMs: 0) != nil)
    }

    @Test func `a saved authority issues again, and only with its own key`() throws {
        let loaded = try CertificateAuthority(
            certificate: .text(authority.certificatePEM), key: .text(authority.keyPEM))
        var settings = TLSSettings()
        settings.keyStore = .text(try loaded.issue(.server, subject: "broker", days: 1).keyStorePEM)
        settings.trustStore = .text(authority.certificatePEM)
        #expect(
            try TLSContext(settings, role: .client).handshakeProblem(
                with: TLSContext(settings, role: .server)) == nil)
        for certificate in [authority.certificatePEM, issued.certificatePEM] {
            #expect(throws: TLSError.self) {
                try CertificateAuthority(certificate: .text(certificate), key: .text(issued.keyPEM))
            }
        }
    }

    @Test(arguments: ["host:9092", "a,DNS:b", ""])
    func `a host must be a name or an address`(host: String) {
        #expect(throws: TLSError.self) {
            try authority.issue(.server, subject: "broker", hosts: [host], days: 1)
        }
    }

    @Test func `a store is read in every layout`() throws {
        let oneLine = issued.keyStorePEM.split(separator: "\n").joined(separator: " ")
        let joined = issued.keyStorePEM.split(separator: "\n").joined()
        let unrelated = try CertificateAuthority(subject: "Other CA", days: 1).certificatePEM
        let shuffled =
            unrelated + authority.certificatePEM + issued.certificatePEM + issued.keyPEM(password: "pässword")
        for bytes in [oneLine, joined, shuffled].map({ Array($0.utf8) }) + [
            try issued.pkcs12(password: "pässword")
        ] {
            #expect(try load(bytes, password: "pässword").chain == [issued.info, authority.info])
        }
    }

    @Test func `an unusable store gets its own reason`() throws {
        let archive = try issued.pkcs12(password: "right")
        let encrypted = Array((issued.keyPEM(password: "right") + issued.certificatePEM).utf8)
        #expect(problem(archive).contains("protected by a password"))
        #expect(problem(archive, password: "wrong").contains("does not open"))
        #expect(problem(encrypted).contains("is encrypted"))
        #expect(problem(encrypted, password: "wrong").contains("does not decrypt"))
        #expect(problem([]).contains("neither PEM nor PKCS#12"))
        #expect(problem([0xFE, 0xED, 0xFE, 0xED, 0, 0, 0, 2]).contains("damaged JKS"))
        #expect(problem([0xCE, 0xCE, 0xCE, 0xCE, 0, 0, 0, 2]).contains("-srcstoretype JCEKS"))
    }

    @Test func `damaged PEM is refused or read, and never traps`() {
        var random = SeededGenerator(seed: 1)
        let pieces = ["-----", "-----BEGIN ", "-----END CERTIFICATE-----", ":", " ", "\n", "=", "\0", "é"]
        var refused = 0
        for _ in 0..<300 {
            var bytes = Array(issued.certificatePEM.utf8)
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let start = Int.random(in: 0..<bytes.count, using: &random)
                let end = min(bytes.count, start + Int.random(in: 0...40, using: &random))
                bytes.replaceSubrange(start..<end, with: pieces.randomElement(using: &random)!.utf8)
            }
            if (try? CertificateInfo.read(.text(String(decoding: bytes, as: UTF8.self)))) == nil {
                refused += 1
            }
        }
        #expect(refused > 200)
    }

    /// The expected text is the output of `X500Principal.getName()` in OpenJDK 17.
    @Test func `a subject is written as Java writes it`() throws {
        let certificate = """
            -----BEGIN CERTIFICATE-----
            MIICpTCCAlegAwIBAgIUYrTC7iX5lhydZnM+/u8jjYO4G7gwBQYDK2VwMIHGMRMw
            EQYKCZImiZPyLGQBGRYDb3JnMQswCQYDVQQGEwJERTEKMAgGA1UECAwBQjEMMAoG
            A1UECQwDUyAxMScwJQYDVQQKDB5Nw7xsbGVyLCBTw7ZobmUgJiDmoKrlvI/kvJrn
            pL4xGzAZBgNVBAsMEiBhPWIjYzs8ZD4iZSJcZitnIDELMAkGA1UEBRMCNDIxHzAM
            BgNVBAMMBWFsaWNlMA8GCgmSJomT8ixkAQEMATcxFDASBgkqhkiG9w0BCQEWBWFA
            Yi5jMCAXDTI2MTIyNjExMzAzOVoYDzIxMjYxMjAyMTEzMDM5WjCBxjETMBEGCgmS
            JomT8ixkARkWA29yZzELMAkGA1UEBhMCREUxCjAIBgNVBAgMAUIxDDAKBgNVBAkM
            A1MgMTEnMCUGA1UECgweTcO8bGxlciwgU8O2aG5lICYg5qCq5byP5Lya56S+MRsw
            GQYDVQQLDBIgYT1iI2M7PGQ+ImUiXGYrZyAxCzAJBgNVBAUTAjQyMR8wDAYDVQQD
            DAVhbGljZTAPBgoJkiaJk/IsZAEBDAE3MRQwEgYJKoZIhvcNAQkBFgVhQGIuYzAq
            MAUGAytlcAMhAByBuxrAYQfbcq/wXeeYksZmFpOZtER9bwr5CqYypkDCo1MwUTAd
            BgNVHQ4EFgQUaDICFOdmuGABfbsecRzqx6ij99MwHwYDVR0jBBgwFoAUaDICFOdm
            uGABfbsecRzqx6ij99MwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXADQQBjFUiHtlcz
            EYWG9X163oZObOlwPQj27GXysYoeUhOS5cW4K6Pq9pQ6b8MRKopd5Yq6YNpTS/Yg
            4HQ27SUnWuQB
            -----END CERTIFICATE-----
            """
        let expected =
            #"1.2.840.113549.1.9.1=#16056140622e63,CN=alice+UID=7,2.5.4.5=#13023432,"#
            + ##"OU=\ a\=b\#c\;\<d\>\"e\"\\f\+g\ ,O=Müller\, Söhne & 株式会社,STREET=S 1,ST=B,C=DE,DC=org"##
        #expect(try CertificateInfo.read(.text(certificate)).map(\.subject) == [expected])
    }
}
