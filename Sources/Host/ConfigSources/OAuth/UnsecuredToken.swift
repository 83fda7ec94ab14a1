package import Authentication
import JSONValues
import Vocabulary

/// Makes the unsigned tokens of Kafka's development login, from the `unsecuredLogin` options of a JAAS entry.
package struct UnsecuredToken: Sendable {
    private let claims: [ExactText: JSON]
    private let lifetimeSeconds: Int64

    package init(_ entry: JAASEntry) throws(OAuthError) {
        var claims = entry.options(prefixed: "unsecuredLoginStringClaim_").mapValues(JSON.string)
        for (name, text) in entry.options(prefixed: "unsecuredLoginNumberClaim_") {
            guard let number = Double(text), number.isFinite else {
                throw OAuthError("unsecuredLoginNumberClaim_\(name) is not a number")
            }
            claims[name] = .number(number)
        }
        for (name, text) in entry.options(prefixed: "unsecuredLoginListClaim_") {
            // The first character is the separator.
            claims[name] = .array(text.split { $0 == text.first }.map { .string(String($0)) })
        }
        let subject = entry.options["unsecuredLoginPrincipalClaimName"] ?? "sub"
        guard claims[subject]?.string?.isEmpty == false else {
            throw OAuthError(
                "the login has no token; set sasl.oauthbearer.token.endpoint.url, or for development "
                    + "the JAAS option unsecuredLoginStringClaim_\(subject)")
        }
        guard let lifetime = Int32(entry.options["unsecuredLoginLifetimeSeconds"] ?? "3600") else {
            throw OAuthError("unsecuredLoginLifetimeSeconds is not a whole number")
        }
        self.claims = claims
        lifetimeSeconds = Int64(lifetime)
    }

    package func text(nowMs: Int64) -> String {
        var claims = claims
        claims["iat".exact] = .number(Double(nowMs / 1000))
        claims["exp".exact] = .number(Double(nowMs / 1000 + lifetimeSeconds))
        return [#"{"alg":"none"}"#, JSON.object(claims.map { ($0.text, $1) }).canonical.description, ""]
            .map { Base64.encode(Array($0.utf8), alphabet: .url) }.joined(separator: ".")
    }
}
