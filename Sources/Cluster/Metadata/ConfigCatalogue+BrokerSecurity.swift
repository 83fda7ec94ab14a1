// A listener may have values of its own.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerSecurity() {
        addKeysAndCertificates()
        addTLS()
        addAuthorization()
    }

    /// These change for one listener at a time.
    @_optimize(none)
    private mutating func addKeysAndCertificates() {
        addLines(
            .now, reach: .perListener,
            [
                .init(.string, "ssl.keystore.type", "JKS", "JKS, PKCS12 or PEM. The format is detected from the file."),
                .init(.string, "ssl.keystore.location", nil, "Path of the key store. Reloaded when the file changes."),
                .init(.password, "ssl.keystore.password", nil, "Key store password."),
                .init(.password, "ssl.keystore.key", nil, "Private key in PEM format."),
                .init(.password, "ssl.keystore.certificate.chain", nil, "Certificate chain in PEM format."),
                .init(.password, "ssl.key.password", nil, "Password of an encrypted PEM key."),
                .init(.string, "ssl.truststore.type", "JKS", "JKS, PKCS12 or PEM. The format is detected from the file."),
                .init(.string, "ssl.truststore.location", nil, "Path of the trust store. Reloaded when the file changes. Unset: the system's CAs."),
                .init(.password, "ssl.truststore.password", nil, "Trust store password."),
                .init(.password, "ssl.truststore.certificates", nil, "Trusted certificates in PEM format."),
            ])
    }

    @_optimize(none)
    private mutating func addTLS() {
        addLines(
            .now, reach: .perBroker, ofListeners: true,
            [
                .init(.string, "ssl.protocol", "TLSv1.3", "Highest TLS version of connections to other brokers."),
                .init(.list, "ssl.enabled.protocols", "TLSv1.2,TLSv1.3", "Allowed TLS versions."),
                .init(.list, "ssl.cipher.suites", "", "Allowed cipher suites by their Java (IANA) names, preferred first. Empty: AES-GCM and ChaCha20."),
                .init(
                    .string, "ssl.client.auth", "none", .oneOf(["required", "requested", "none"]),
                    "Whether clients must present a certificate."),
                .init(
                    .string, "ssl.endpoint.identification.algorithm", "https", "https verifies the host names of other brokers; an empty value does not."),
                .init(.string, "ssl.keymanager.algorithm", "SunX509", "Only Java's standard values are accepted."),
                .init(.string, "ssl.trustmanager.algorithm", "PKIX", "Only Java's standard values are accepted."),
                .init(.string, "ssl.provider", nil, "Only SunJSSE is accepted; TLS is provided by OpenSSL."),
                .init(.string, "ssl.secure.random.implementation", nil, "Only Java's standard values are accepted; OpenSSL's generator is used."),
                .init(.class, "ssl.engine.factory.class", nil, "Only Kafka's default class is accepted."),
            ])
        addLines(
            .now, ofListeners: true,
            [
                .init(
                    .boolean, "allow.plaintext", "false",
                    "With a listener prefix: also accept peers without TLS or SASL, while a cluster is secured by rolling restarts."),
                .init(.boolean, "ssl.allow.dn.changes", "false", "Allow a replacement certificate to change the subject."),
                .init(
                    .boolean, "ssl.allow.san.changes", "false",
                    "Allow a replacement certificate to drop alternative names."),
            ])
        add(
            "connection.authentication.timeout.ms", .long, "10000", .atLeast(1),
            does: "Close a connection that has not finished its TLS handshake and SASL authentication in this time.")
    }

    @_optimize(none)
    private mutating func addAuthorization() {
        add("principal.builder.class", .class, nil, reach: .perBroker, ofListeners: true, does: "Must be unset or Kafka's DefaultKafkaPrincipalBuilder.")
        addLines(
            .atStart, ofListeners: true,
            [
                .init(.string, "ssl.principal.mapping.rules", "DEFAULT", "Rules that map certificate subjects to user names."),
            ])
        addLines(.now, [
            .init(.string, "security.providers", nil, "Must be unset: Java classes cannot be loaded."),
            .init(.string, "authorizer.class.name", "", "org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs."),
            .init(.string, "super.users", "", "Principals that bypass ACLs, separated by semicolons."),
            .init(.boolean, "allow.everyone.if.no.acl.found", "false", "Allow access to resources that have no ACL."),
            .init(.password, "delegation.token.secret.key", nil, "Secret that signs delegation tokens."),
            .init(
                .long, "delegation.token.max.lifetime.ms", "604800000", .atLeast(1),
                "Maximum lifetime of a delegation token, including renewals."),
            .init(
                .long, "delegation.token.expiry.time.ms", "86400000", .atLeast(1),
                "How long a delegation token is valid without renewal."),
            .init(
                .long, "delegation.token.expiry.check.interval.ms", "3600000", .atLeast(1),
                "Interval between checks for expired delegation tokens."),
        ])
    }
}
