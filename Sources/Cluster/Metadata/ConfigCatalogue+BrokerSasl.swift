// SASL and OAuth. Kerberos and JWT assertions are not supported; a broker that would need them refuses to start.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerSasl() {
        addLines(
            .now, reach: .perBroker, ofListeners: true,
            [
                .init(.list, "sasl.enabled.mechanisms", "GSSAPI", "SASL mechanisms offered to clients. GSSAPI is not supported."),
                .init(.string, "sasl.mechanism.inter.broker.protocol", "GSSAPI", "SASL mechanism between brokers."),
                .init(.password, "sasl.jaas.config", nil, "Login modules and credentials in JAAS syntax."),
                .init(
                    .double, "sasl.login.refresh.window.factor", "0.8",
                    "Fraction of a credential's lifetime after which it is refreshed."),
                .init(.double, "sasl.login.refresh.window.jitter", "0.05", "Random jitter for credential refreshes."),
                .init(.short, "sasl.login.refresh.min.period.seconds", "60", "Minimum time between credential refreshes."),
                .init(
                    .short, "sasl.login.refresh.buffer.seconds", "300",
                    "How long before expiry a credential is refreshed."),
            ])
        addLines(
            .now, ofListeners: true,
            [
                .init(.string, "sasl.mechanism.controller.protocol", "GSSAPI", "SASL mechanism for controller connections."),
                .init(.class, "sasl.server.callback.handler.class", nil, "One of Kafka's own classes for SASL server callbacks."),
                .init(.class, "sasl.client.callback.handler.class", nil, "One of Kafka's own classes for SASL client callbacks."),
                .init(.class, "sasl.login.callback.handler.class", nil, "One of Kafka's own classes for SASL login callbacks."),
                .init(.class, "sasl.login.class", nil, "One of Kafka's own login classes."),
                .init(.int, "sasl.login.connect.timeout.ms", nil, "Connect timeout for the identity provider."),
                .init(.int, "sasl.login.read.timeout.ms", nil, "Read timeout for the identity provider."),
                .init(.long, "sasl.login.retry.backoff.ms", "100", "Initial delay between login attempts."),
                .init(.long, "sasl.login.retry.backoff.max.ms", "10000", "Maximum delay between login attempts."),
                .init(.int, "sasl.server.max.receive.size", "524288", "Maximum request size during authentication."),
                .init(.long, "connections.max.reauth.ms", "0", "Time after which a client must re-authenticate."),
            ])
        addLater(
            [
                .init(.string, "sasl.kerberos.service.name", nil, "Kerberos service name of the broker."),
                .init(.string, "sasl.kerberos.kinit.cmd", "/usr/bin/kinit", "Path of kinit."),
                .init(
                    .double, "sasl.kerberos.ticket.renew.window.factor", "0.8",
                    "Fraction of a ticket's lifetime after which it is renewed."),
                .init(.double, "sasl.kerberos.ticket.renew.jitter", "0.05", "Random jitter for ticket renewal."),
                .init(.long, "sasl.kerberos.min.time.before.relogin", "60000", "Minimum time between Kerberos logins."),
                .init(
                    .list, "sasl.kerberos.principal.to.local.rules", "DEFAULT",
                    "Rules that map Kerberos principals to user names."),
            ], reach: .perBroker, ofListeners: true)
        add(
            "http.metrics.allow.anonymous", .boolean, "false", .any, .medium,
            does: "Serve /metrics, which names topics, without credentials despite an authorizer. Needletail only.")
        addOAuth()
        addOAuthAssertions()
    }

    @_optimize(none)
    private mutating func addOAuth() {
        let name = "sasl.oauthbearer"
        let package = "org.apache.kafka.common.security.oauthbearer"
        addLines(
            .now, ofListeners: true,
            [
                .init(.string, "\(name).token.endpoint.url", nil, "URL of the OAuth token endpoint."),
                .init(.string, "\(name).scope", nil, "OAuth scope to request."),
                .init(.string, "\(name).scope.claim.name", "scope", "JWT claim that holds the scope."),
                .init(.string, "\(name).sub.claim.name", "sub", "JWT claim that holds the user name."),
                .init(.int, "\(name).clock.skew.seconds", "30", "Clock skew tolerated when validating a token."),
                .init(.list, "\(name).expected.audience", "", "Accepted token audiences."),
                .init(.string, "\(name).expected.issuer", nil, "Required token issuer."),
                .init(.string, "\(name).jwks.endpoint.url", nil, "URL of the key set (JWKS) that verifies tokens."),
                .init(.long, "\(name).jwks.endpoint.refresh.ms", "3600000", "Interval between JWKS refreshes."),
                .init(.long, "\(name).jwks.endpoint.retry.backoff.ms", "100", "Initial delay between JWKS retries."),
                .init(.long, "\(name).jwks.endpoint.retry.backoff.max.ms", "10000", "Maximum delay between JWKS retries."),
                .init(
                    .class, "\(name).jwt.retriever.class", "\(package).DefaultJwtRetriever",
                    "One of Kafka's own classes that fetch tokens, except JwtBearerJwtRetriever."),
                .init(
                    .class, "\(name).jwt.validator.class", "\(package).DefaultJwtValidator",
                    "Kafka's DefaultJwtValidator or BrokerJwtValidator."),
                .init(.string, "\(name).client.credentials.client.id", nil, "OAuth client id."),
                .init(.password, "\(name).client.credentials.client.secret", nil, "OAuth client secret."),
                .init(.boolean, "\(name).header.urlencode", "false", "URL-encode the client id, secret and scope."),
            ])
    }

    @_optimize(none)
    private mutating func addOAuthAssertions() {
        let name = "sasl.oauthbearer.assertion"
        addLater(
            [
                .init(
                    .string, "\(name).algorithm", "RS256", .oneOf(["ES256", "RS256"]),
                    "Signature algorithm for JWT assertions."),
                .init(.string, "\(name).file", nil, "File with an already signed JWT assertion."),
                .init(.string, "\(name).template.file", nil, "File with additional claims for JWT assertions."),
                .init(.string, "\(name).private.key.file", nil, "PEM file with the key that signs JWT assertions."),
                .init(.password, "\(name).private.key.passphrase", nil, "Passphrase of the assertion signing key."),
                .init(.string, "\(name).claim.aud", nil, "Audience claim of JWT assertions."),
                .init(.string, "\(name).claim.iss", nil, "Issuer claim of JWT assertions."),
                .init(.string, "\(name).claim.sub", nil, "Subject claim of JWT assertions."),
                .init(.boolean, "\(name).claim.jti.include", "false", "Give each JWT assertion a unique id."),
                .init(.int, "\(name).claim.exp.seconds", "300", .range(0, 86_400), "Lifetime of a JWT assertion."),
                .init(
                    .int, "\(name).claim.nbf.seconds", "60", .range(0, 3600),
                    "How far a JWT assertion's validity is backdated."),
            ], ofListeners: true)
    }
}
