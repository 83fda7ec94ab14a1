package import Configuration

/// The properties of TLS, SASL and authorization. Kerberos and JWT assertions are not supported.
package enum SecurityProperties {
    package static let allowPlaintext: Setting<Bool> = .init(
        "allow.plaintext", false, ofListeners: true,
        "With a listener prefix: also accept peers without TLS or SASL, while a cluster is secured by rolling restarts."
    )
    package static let sslPrincipalMappingRules: Setting<String> = .init(
        "ssl.principal.mapping.rules", "DEFAULT", effect: .atStart, ofListeners: true,
        "Rules that map certificate subjects to user names.")
    package static let authorizerClassName: Setting<String> = .init(
        "authorizer.class.name", "", "org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs.")
    package static let superUsers: Setting<String> = .init(
        "super.users", "", "Principals that bypass ACLs, separated by semicolons.")
    package static let allowEveryoneIfNoACLFound: Setting<Bool> = .init(
        "allow.everyone.if.no.acl.found", false, "Allow access to resources that have no ACL.")
    package static let delegationTokenSecretKey: Setting<String?> = .init(
        "delegation.token.secret.key", nil, as: .password, "Secret that signs delegation tokens.")
    package static let loginRefreshMinPeriodSeconds: Setting<Int64> = .init(
        "sasl.login.refresh.min.period.seconds", 60, as: .short, reach: .perBroker, ofListeners: true,
        "Minimum time between credential refreshes.")
    package static let loginRefreshBufferSeconds: Setting<Int64> = .init(
        "sasl.login.refresh.buffer.seconds", 300, as: .short, reach: .perBroker, ofListeners: true,
        "How long before expiry a credential is refreshed.")
    package static let loginConnectTimeoutMs: Setting<Int64?> = .init(
        "sasl.login.connect.timeout.ms", nil, as: .int, ofListeners: true,
        "Connect timeout for the identity provider.")
    package static let loginReadTimeoutMs: Setting<Int64?> = .init(
        "sasl.login.read.timeout.ms", nil, as: .int, ofListeners: true,
        "Read timeout for the identity provider.")
    package static let loginRetryBackoffMs: Setting<Int64> = .init(
        "sasl.login.retry.backoff.ms", 100, ofListeners: true, "Initial delay between login attempts.")
    package static let loginRetryBackoffMaxMs: Setting<Int64> = .init(
        "sasl.login.retry.backoff.max.ms", 10_000, ofListeners: true, "Maximum delay between login attempts.")
    package static let connectionsMaxReauthMs: Setting<Int64> = .init(
        "connections.max.reauth.ms", 0, ofListeners: true, "Time after which a client must re-authenticate.")
    package static let scopeClaimName: Setting<String> = .init(
        "sasl.oauthbearer.scope.claim.name", "scope", ofListeners: true, "JWT claim that holds the scope.")
    package static let subClaimName: Setting<String> = .init(
        "sasl.oauthbearer.sub.claim.name", "sub", ofListeners: true, "JWT claim that holds the user name.")
    package static let clockSkewSeconds: Setting<Int64> = .init(
        "sasl.oauthbearer.clock.skew.seconds", 30, as: .int, ofListeners: true,
        "Clock skew tolerated when validating a token.")
    package static let jwksEndpointRefreshMs: Setting<Int64> = .init(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000, ofListeners: true,
        "Interval between JWKS refreshes.")
    package static let jwksEndpointRetryBackoffMs: Setting<Int64> = .init(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100, ofListeners: true,
        "Initial delay between JWKS retries.")
    package static let jwksEndpointRetryBackoffMaxMs: Setting<Int64> = .init(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 10_000, ofListeners: true,
        "Maximum delay between JWKS retries.")
    package static let headerUrlencode: Setting<Bool> = .init(
        "sasl.oauthbearer.header.urlencode", false, ofListeners: true,
        "URL-encode the client id, secret and scope.")

    package static let all: [ConfigDefinition] = .init(settings: applied, withoutEffect: ignored)

    private static let applied: [any AnySetting] = [
        allowPlaintext, sslPrincipalMappingRules, authorizerClassName, superUsers, allowEveryoneIfNoACLFound,
        delegationTokenSecretKey, loginRefreshMinPeriodSeconds, loginRefreshBufferSeconds,
        loginConnectTimeoutMs, loginReadTimeoutMs, loginRetryBackoffMs, loginRetryBackoffMaxMs,
        connectionsMaxReauthMs, scopeClaimName, subClaimName, clockSkewSeconds, jwksEndpointRefreshMs,
        jwksEndpointRetryBackoffMs, jwksEndpointRetryBackoffMaxMs, headerUrlencode,
        Setting<String?>(
            "audit.log.file", nil,
            "File for the audit log. By default its entries go to standard error with the other log lines. Needletail only."
        ),
        Setting(
            "ssl.keystore.type", "JKS", reach: .perListener,
            "JKS, PKCS12 or PEM. The format is detected from the file."),
        Setting<String?>(
            "ssl.keystore.location", nil, reach: .perListener,
            "Path of the key store. Reloaded when the file changes."),
        Setting<String?>(
            "ssl.keystore.password", nil, as: .password, reach: .perListener, "Key store password."),
        Setting<String?>(
            "ssl.keystore.key", nil, as: .password, reach: .perListener, "Private key in PEM format."),
        Setting<String?>(
            "ssl.keystore.certificate.chain", nil, as: .password, reach: .perListener,
            "Certificate chain in PEM format."),
        Setting<String?>(
            "ssl.key.password", nil, as: .password, reach: .perListener, "Password of an encrypted PEM key."),
        Setting(
            "ssl.truststore.type", "JKS", reach: .perListener,
            "JKS, PKCS12 or PEM. The format is detected from the file."),
        Setting<String?>(
            "ssl.truststore.location", nil, reach: .perListener,
            "Path of the trust store. Reloaded when the file changes. Unset: the system's CAs."),
        Setting<String?>(
            "ssl.truststore.password", nil, as: .password, reach: .perListener, "Trust store password."),
        Setting<String?>(
            "ssl.truststore.certificates", nil, as: .password, reach: .perListener,
            "Trusted certificates in PEM format."),
        Setting(
            "ssl.protocol", "TLSv1.3", reach: .perBroker, ofListeners: true,
            "Highest TLS version of connections to other brokers."),
        Setting<[String]>(
            "ssl.enabled.protocols", ["TLSv1.2", "TLSv1.3"], reach: .perBroker, ofListeners: true,
            "Allowed TLS versions."),
        Setting<[String]>(
            "ssl.cipher.suites", [], reach: .perBroker, ofListeners: true,
            "Allowed cipher suites by their Java (IANA) names, preferred first. Empty: AES-GCM and ChaCha20."),
        Setting(
            "ssl.client.auth", "none", in: .oneOf(["required", "requested", "none"], ignoresCase: true),
            reach: .perBroker, ofListeners: true, "Whether clients must present a certificate."),
        Setting(
            "ssl.endpoint.identification.algorithm", "https", reach: .perBroker, ofListeners: true,
            "https verifies the host names of other brokers; an empty value does not."),
        Setting(
            "ssl.keymanager.algorithm", "SunX509", reach: .perBroker, ofListeners: true,
            "Only Java's standard values are accepted."),
        Setting(
            "ssl.trustmanager.algorithm", "PKIX", reach: .perBroker, ofListeners: true,
            "Only Java's standard values are accepted."),
        Setting<String?>(
            "ssl.provider", nil, reach: .perBroker, ofListeners: true,
            "Only SunJSSE is accepted; TLS is provided by OpenSSL."),
        Setting<String?>(
            "ssl.secure.random.implementation", nil, reach: .perBroker, ofListeners: true,
            "Only Java's standard values are accepted; OpenSSL's generator is used."),
        Setting<String?>(
            "ssl.engine.factory.class", nil, as: .class, reach: .perBroker, ofListeners: true,
            "Only Kafka's default class is accepted."),
        Setting(
            "ssl.allow.dn.changes", false, ofListeners: true,
            "Allow a replacement certificate to change the subject."),
        Setting(
            "ssl.allow.san.changes", false, ofListeners: true,
            "Allow a replacement certificate to drop alternative names."),
        Setting<String?>(
            "principal.builder.class", nil, as: .class, reach: .perBroker, ofListeners: true,
            "Must be unset or Kafka's DefaultKafkaPrincipalBuilder."),
        Setting<String?>("security.providers", nil, "Must be unset: Java classes cannot be loaded."),
        Setting<[String]>(
            "sasl.enabled.mechanisms", ["GSSAPI"], reach: .perBroker, ofListeners: true,
            "SASL mechanisms offered to clients. GSSAPI is not supported."),
        Setting(
            "sasl.mechanism.inter.broker.protocol", "GSSAPI", reach: .perBroker, ofListeners: true,
            "SASL mechanism between brokers."),
        Setting<String?>(
            "sasl.jaas.config", nil, as: .password, reach: .perBroker, ofListeners: true,
            "Login modules and credentials in JAAS syntax."),
        Setting<Double>(
            "sasl.login.refresh.window.factor", 0.8, reach: .perBroker, ofListeners: true,
            "Fraction of a credential's lifetime after which it is refreshed."),
        Setting<Double>(
            "sasl.login.refresh.window.jitter", 0.05, reach: .perBroker, ofListeners: true,
            "Random jitter for credential refreshes."),
        Setting(
            "sasl.mechanism.controller.protocol", "GSSAPI", ofListeners: true,
            "SASL mechanism for controller connections."),
        Setting<String?>(
            "sasl.server.callback.handler.class", nil, as: .class, ofListeners: true,
            "One of Kafka's own classes for SASL server callbacks."),
        Setting<String?>(
            "sasl.client.callback.handler.class", nil, as: .class, ofListeners: true,
            "One of Kafka's own classes for SASL client callbacks."),
        Setting<String?>(
            "sasl.login.callback.handler.class", nil, as: .class, ofListeners: true,
            "One of Kafka's own classes for SASL login callbacks."),
        Setting<String?>(
            "sasl.login.class", nil, as: .class, ofListeners: true, "One of Kafka's own login classes."),
        Setting<String?>(
            "sasl.oauthbearer.token.endpoint.url", nil, ofListeners: true, "URL of the OAuth token endpoint."),
        Setting<String?>("sasl.oauthbearer.scope", nil, ofListeners: true, "OAuth scope to request."),
        Setting<[String]>(
            "sasl.oauthbearer.expected.audience", [], ofListeners: true, "Accepted token audiences."),
        Setting<String?>(
            "sasl.oauthbearer.expected.issuer", nil, ofListeners: true, "Required token issuer."),
        Setting<String?>(
            "sasl.oauthbearer.jwks.endpoint.url", nil, ofListeners: true,
            "URL of the key set (JWKS) that verifies tokens."),
        Setting(
            "sasl.oauthbearer.jwt.retriever.class",
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", as: .class, ofListeners: true,
            "One of Kafka's own classes that fetch tokens, except JwtBearerJwtRetriever."),
        Setting(
            "sasl.oauthbearer.jwt.validator.class",
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", as: .class, ofListeners: true,
            "Kafka's DefaultJwtValidator or BrokerJwtValidator."),
        Setting<String?>(
            "sasl.oauthbearer.client.credentials.client.id", nil, ofListeners: true, "OAuth client id."),
        Setting<String?>(
            "sasl.oauthbearer.client.credentials.client.secret", nil, as: .password, ofListeners: true,
            "OAuth client secret."),
    ]

    private static let ignored: [any AnySetting] = [
        Setting<String?>(
            "sasl.kerberos.service.name", nil, reach: .perBroker, ofListeners: true,
            "Kerberos service name of the broker."),
        Setting(
            "sasl.kerberos.kinit.cmd", "/usr/bin/kinit", reach: .perBroker, ofListeners: true,
            "Path of kinit."),
        Setting<Double>(
            "sasl.kerberos.ticket.renew.window.factor", 0.8, reach: .perBroker, ofListeners: true,
            "Fraction of a ticket's lifetime after which it is renewed."),
        Setting<Double>(
            "sasl.kerberos.ticket.renew.jitter", 0.05, reach: .perBroker, ofListeners: true,
            "Random jitter for ticket renewal."),
        Setting<Int64>(
            "sasl.kerberos.min.time.before.relogin", 60_000, reach: .perBroker, ofListeners: true,
            "Minimum time between Kerberos logins."),
        Setting<[String]>(
            "sasl.kerberos.principal.to.local.rules", ["DEFAULT"], reach: .perBroker, ofListeners: true,
            "Rules that map Kerberos principals to user names."),
        Setting(
            "sasl.oauthbearer.assertion.algorithm", "RS256", in: .oneOf(["ES256", "RS256"]),
            ofListeners: true, "Signature algorithm for JWT assertions."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.file", nil, ofListeners: true,
            "File with an already signed JWT assertion."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.template.file", nil, ofListeners: true,
            "File with additional claims for JWT assertions."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.private.key.file", nil, ofListeners: true,
            "PEM file with the key that signs JWT assertions."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.private.key.passphrase", nil, as: .password, ofListeners: true,
            "Passphrase of the assertion signing key."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.claim.aud", nil, ofListeners: true,
            "Audience claim of JWT assertions."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.claim.iss", nil, ofListeners: true, "Issuer claim of JWT assertions."),
        Setting<String?>(
            "sasl.oauthbearer.assertion.claim.sub", nil, ofListeners: true, "Subject claim of JWT assertions."
        ),
        Setting(
            "sasl.oauthbearer.assertion.claim.jti.include", false, ofListeners: true,
            "Give each JWT assertion a unique id."),
        Setting(
            "sasl.oauthbearer.assertion.claim.exp.seconds", 300, in: .range(0, 86_400), ofListeners: true,
            "Lifetime of a JWT assertion."),
        Setting(
            "sasl.oauthbearer.assertion.claim.nbf.seconds", 60, in: .range(0, 3600), ofListeners: true,
            "How far a JWT assertion's validity is backdated."),
    ]
}
