import Admin
import ArgumentParser
import Client
import CommandSupport
import JSONValues
import Messages
import Vocabulary

/// `alice` or `User:alice`. Only users can own and renew tokens.
struct TokenPrincipal: ExpressibleByArgument {
    static let type: String = "User"

    let name: String

    init?(argument: String) {
        let prefix = "\(Self.type):"
        name =
            argument.exact.hasPrefix(prefix)
            ? String(decoding: argument.utf8.dropFirst(prefix.utf8.count), as: UTF8.self) : argument
        if name.isEmpty { return nil }
    }
}

/// The delegation token requests (KIP-48, KIP-373).
struct TokenSession {
    struct Token {
        let id: String
        let hmac: [UInt8]
        let owner: String
        let renewers: [String]
        let issuedAtMs: Int64
        let expiresAtMs: Int64
        let maxAtMs: Int64

        /// The token's SCRAM password.
        var secret: String { Base64.encode(hmac) }

        func json(withSecret: Bool) -> JSON {
            let fields: [(String, JSON)] = [
                ("id", .string(id)), ("owner", .string(owner)), ("renewers", .strings(renewers)),
                ("issuedAtMs", .int(issuedAtMs)), ("expiresAtMs", .int(expiresAtMs)),
                ("maxAtMs", .int(maxAtMs)),
            ]
            return .object(withSecret ? fields + [("secret", .string(secret))] : fields)
        }
    }

    private let session: AdminSession

    init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection) }

    func create(owner: TokenPrincipal?, renewers: [TokenPrincipal], maxLifetimeMs: Int64) throws -> Token {
        let request = CreateDelegationTokenRequest(
            ownerPrincipalType: owner == nil ? nil : TokenPrincipal.type, ownerPrincipalName: owner?.name,
            renewers: renewers.map { .init(principalType: TokenPrincipal.type, principalName: $0.name) },
            maxLifetimeMs: maxLifetimeMs)
        let response = try session.call(request, versionMin: 3)
        try Self.check(response.errorCode)
        return Token(
            id: response.tokenId, hmac: response.hmac,
            owner: "\(response.principalType):\(response.principalName)",
            renewers: renewers.map { "\(TokenPrincipal.type):\($0.name)" },
            issuedAtMs: response.issueTimestampMs,
            expiresAtMs: response.expiryTimestampMs, maxAtMs: response.maxTimestampMs)
    }

    /// Oldest first.
    func list(owners: [TokenPrincipal]) throws -> [Token] {
        let wanted = owners.map { principal in
            DescribeDelegationTokenRequest.DescribeDelegationTokenOwner(
                principalType: TokenPrincipal.type, principalName: principal.name)
        }
        let response = try session.call(DescribeDelegationTokenRequest(owners: wanted.isEmpty ? nil : wanted))
        try Self.check(response.errorCode)
        let tokens = response.tokens.map { token in
            Token(
                id: token.tokenId, hmac: token.hmac, owner: "\(token.principalType):\(token.principalName)",
                renewers: token.renewers.map { "\($0.principalType):\($0.principalName)" },
                issuedAtMs: token.issueTimestamp, expiresAtMs: token.expiryTimestamp,
                maxAtMs: token.maxTimestamp)
        }
        return tokens.sorted { ($0.issuedAtMs, $0.id) < ($1.issuedAtMs, $1.id) }
    }

    /// - Returns: the new expiry time.
    func renew(_ id: String, periodMs: Int64) throws -> Int64 {
        let request = RenewDelegationTokenRequest(hmac: try hmac(of: id), renewPeriodMs: periodMs)
        let response = try session.call(request)
        try Self.check(response.errorCode)
        return response.expiryTimestampMs
    }

    /// - Returns: the new expiry time.
    func expire(_ id: String, afterMs: Int64) throws -> Int64 {
        let request = ExpireDelegationTokenRequest(hmac: try hmac(of: id), expiryTimePeriodMs: afterMs)
        let response = try session.call(request)
        try Self.check(response.errorCode)
        return response.expiryTimestampMs
    }

    /// The protocol names a token by its secret. Looking it up keeps the secret off the command line.
    private func hmac(of id: String) throws -> [UInt8] {
        if let token = try list(owners: []).first(where: { $0.id.exact == id.exact }) { return token.hmac }
        // The argument is not repeated, because it may be the secret.
        throw Failure.failed(
            "you have no token with that id; run 'needletail user token list' to list the tokens")
    }

    private static func check(_ rawCode: Int16) throws {
        let code = ErrorCode.of(rawCode)
        let explanation: String? =
            switch code {
            case .delegationTokenAuthDisabled:
                "delegation tokens are disabled; set delegation.token.secret.key on every broker"
            case .delegationTokenRequestNotAllowed:
                "managing tokens needs --command-config with a password or a certificate, not with a token"
            case .delegationTokenOwnerMismatch:
                "only the token's owner and renewers may change it; a super user may revoke it"
            case .delegationTokenExpired: "the token has expired; create a new one"
            default: nil
            }
        try requireSuccess(rawCode, explanation, needs: "create-tokens on the token's owner")
    }
}
