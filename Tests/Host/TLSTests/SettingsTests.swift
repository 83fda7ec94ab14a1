import TLS
import Testing

struct SettingsTests {
    private func read(_ properties: [String: String]) throws(TLSError) -> TLSSettings {
        try TLSSettings { properties[$0] }
    }

    @Test func `a Java client's properties are read`() throws {
        let settings = try read([
            "ssl.keystore.type": "jks", "ssl.keystore.location": "/keys.jks ",
            "ssl.keystore.password": "hunter2",
            "ssl.truststore.location": "/trust.jks", "ssl.enabled.protocols": "TLSv1.2, TLSv1.1,TLSv1",
            "ssl.protocol": "TLS", "ssl.endpoint.identification.algorithm": "", "ssl.client.auth": "REQUIRED",
            "ssl.keymanager.algorithm": "SunX509", "ssl.provider": "",
        ])
        #expect(settings.files == ["/keys.jks", "/trust.jks"] && settings.keyStorePassword == "hunter2")
        #expect(settings.versions == [.tls12] && settings.clientAuthentication == .required)
        #expect(!settings.verifiesHostName && settings.verifiesServer)
        #expect(!"\(settings)".contains("hunter2"))
        #expect(try read([:]) == TLSSettings())
    }

    @Test(arguments: [
        ("ssl.keystore.type", "PKCS11"), ("ssl.truststore.type", "BCFKS"), ("ssl.provider", "Conscrypt"),
        ("ssl.engine.factory.class", "com.example.Factory"), ("ssl.keymanager.algorithm", "IbmX509"),
        ("ssl.trustmanager.algorithm", "IbmX509"), ("ssl.secure.random.implementation", "BCFIPS"),
        ("ssl.enabled.protocols", "TLSv1.1"), ("ssl.enabled.protocols", "TLSv1.2,TLSv1.4"),
        ("ssl.protocol", "TLSv1"),
        ("ssl.cipher.suites", "TLS_NONE"), ("ssl.cipher.suites", "nonsense"),
        ("ssl.client.auth", "yes"), ("ssl.endpoint.identification.algorithm", "ldaps"),
        ("ssl.keystore.key", "a key without a chain"),
        ("ssl.keystore.certificate.chain", "a chain without a key"),
    ])
    func `a value that cannot be applied is an error of its property`(name: String, value: String) {
        #expect(#expect(throws: TLSError.self) { try read([name: value]) }?.property == name)
    }

    @Test(arguments: [
        ("TLS_CHACHA20_POLY1305_SHA256", "TLSv1.3"), ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLSv1.2"),
    ])
    func `the cipher suites also limit the versions`(suite: String, version: String) throws {
        let ca = try TestAuthority()
        var server = try ca.settings(.server, "broker")
        server.cipherSuites = ["SSL_RSA_WITH_3DES_EDE_CBC_SHA", suite]
        #expect(server.unavailableCipherSuites == ["SSL_RSA_WITH_3DES_EDE_CBC_SHA"])
        let pair = try SessionPair(client: ca.anonymous, server: server)
        #expect(pair.handshake() && pair.client.cipherSuite == suite && pair.client.version == version)
        server.versions = version == "TLSv1.3" ? [.tls12] : [.tls13]
        #expect(
            #expect(throws: TLSError.self) { try TLSContext(server, role: .server) }?.property
                == "ssl.cipher.suites")
    }
}
