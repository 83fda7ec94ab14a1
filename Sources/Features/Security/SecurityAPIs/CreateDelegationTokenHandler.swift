import BrokerRuntime
import Cryptography
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// CreateDelegationToken (38). Source: KIP-48, KIP-373 (tokens for other users).
struct CreateDelegationTokenHandler: AnyBrokerHandler {
    typealias Request = CreateDelegationTokenRequest

    let tokens: TokenService

    /// Whether a permission is needed depends on the sender, so `handle` checks it.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(
            errorCode: error.rawValue, issueTimestampMs: TokenService.noTime,
            expiryTimestampMs: TokenService.noTime, maxTimestampMs: TokenService.noTime)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let requester = PrincipalParts(reply.context.origin.principal.name.text)
        var owner = requester
        if let name = request.ownerPrincipalName, !name.isEmpty {
            owner = PrincipalParts(type: request.ownerPrincipalType ?? "", name: name)
        }
        let renewers = request.renewers.map { PrincipalParts(type: $0.principalType, name: $0.principalName) }
        var response = Self.errorResponse(to: request, .none, version: reply.version)
        (response.principalType, response.principalName) = (owner.type, owner.name)
        if reply.version >= 3 {
            response.tokenRequesterPrincipalType = requester.type
            response.tokenRequesterPrincipalName = requester.name
        }
        if let error = refusal(reply.context, owner: owner, renewers: renewers) {
            response.errorCode = error.rawValue
            return reply.send(response)
        }
        let id = newID()
        let command = SecurityCommand.createToken(
            id: id, owner: owner.text, requester: requester.text, renewers: renewers.map(\.text),
            maxLifetimeMs: request.maxLifetimeMs)
        tokens.submit(command) { [tokens] outcome in
            switch outcome {
            case .success(let token):
                (response.tokenId, response.hmac) = (id, tokens.hmac(ofToken: id))
                response.issueTimestampMs = token.issuedAtMs
                response.expiryTimestampMs = token.expiresAtMs
                response.maxTimestampMs = token.maxAtMs
            case .failure(let error): response.errorCode = error.code.rawValue
            }
            reply.send(response)
        }
    }

    private func refusal(_ context: RequestContext, owner: PrincipalParts, renewers: [PrincipalParts])
        -> ErrorCode?
    {
        if let error = tokens.refusal(for: context.origin) { return error }
        if owner.text.exact != context.origin.principal.name,
            tokens.loop.permissions(for: context).denial(of: Access(.createTokens, .user(owner.text.exact)))
                != nil
        {
            return .delegationTokenAuthorizationFailed
        }
        return ([owner] + renewers).allSatisfy(\.isUser) ? nil : .invalidPrincipalType
    }

    /// Like Kafka's, a UUID in Base64 that does not start with a dash, which tools would take for an option.
    private func newID() -> String {
        var bytes = tokens.loop.broker.config.security.entropy.bytes(16)
        bytes[0] &= 0x7F
        return Base64.encode(bytes, alphabet: .url).filter { $0 != "=" }
    }
}

extension CreateDelegationTokenHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: CreateDelegationTokenResponse, version: Int16)
        -> [AdminChange]
    {
        let owner = PrincipalParts(type: response.principalType, name: response.principalName).text
        let renewers = request.renewers.map { "\($0.principalType):\($0.principalName)" }.joined(
            separator: ",")
        return [
            AdminChange(
                Access(.createTokens, .user(owner.exact)),
                "create delegation token id=\(response.tokenId) renewers=\(renewers) "
                    + "expiry.ms=\(response.expiryTimestampMs)",
                error: response.errorCode)
        ]
    }
}
