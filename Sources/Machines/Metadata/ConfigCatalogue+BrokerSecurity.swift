// Accepted so that a configuration file for Kafka can be read; a listener may have values of its own.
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
        addLater(
            [
                .init(.string, "ssl.keystore.type", "JKS", "Key store format."),
                .init(.string, "ssl.keystore.location", nil, "Key store path."),
                .init(.password, "ssl.keystore.password", nil, "Key store password."),
                .init(.password, "ssl.keystore.key", nil, "Private key in PEM format."),
                .init(.password, "ssl.keystore.certificate.chain", nil, "Certificate chain in PEM format."),
                .init(.password, "ssl.key.password", nil, "Private key password."),
                .init(.string, "ssl.truststore.type", "JKS", "Trust store format."),
                .init(.string, "ssl.truststore.location", nil, "Trust store path."),
                .init(.password, "ssl.truststore.password", nil, "Trust store password."),
                .init(.password, "ssl.truststore.certificates", nil, "Trusted certificates in PEM format."),
            ], reach: .perListener)
    }

    @_optimize(none)
    private mutating func addTLS() {
        addLater(
            [
                .init(.string, "ssl.protocol", "TLSv1.3", "Preferred TLS version."),
                .init(.list, "ssl.enabled.protocols", "TLSv1.2,TLSv1.3", "Allowed TLS versions."),
                .init(.list, "ssl.cipher.suites", "", "Allowed TLS cipher suites."),
                .init(
                    .string, "ssl.client.auth", "none", .oneOf(["required", "requested", "none"]),
                    "Whether clients must present a certificate."),
                .init(
                    .string, "ssl.endpoint.identification.algorithm", "https", "Method of host name verification."),
                .init(.string, "ssl.keymanager.algorithm", "SunX509", "Java key manager algorithm."),
                .init(.string, "ssl.trustmanager.algorithm", "PKIX", "Java trust manager algorithm."),
                .init(.string, "ssl.provider", nil, "Java security provider for TLS."),
                .init(.string, "ssl.secure.random.implementation", nil, "Java random number generator for TLS."),
                .init(.class, "ssl.engine.factory.class", nil, "Java class that creates TLS engines."),
                .init(.class, "principal.builder.class", nil, "Java class that derives a connection's principal."),
            ], reach: .perBroker, ofListeners: true)
        addLater(
            [
                .init(
                    .string, "ssl.principal.mapping.rules", "DEFAULT",
                    "Rules that map certificate subjects to user names."),
                .init(.boolean, "ssl.allow.dn.changes", "false", "Allow a replacement certificate to change the subject."),
                .init(
                    .boolean, "ssl.allow.san.changes", "false",
                    "Allow a replacement certificate to change the alternative names."),
            ], ofListeners: true)
        addLater([.init(.string, "security.providers", nil, "Java classes that provide security algorithms.")])
    }

    @_optimize(none)
    private mutating func addAuthorization() {
        addLater([
            .init(
                .string, "authorizer.class.name", "",
                """
                Java class that enforces ACLs. Kafka ACLs are not supported, so the broker starts only if \
                the value is empty.
                """),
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
