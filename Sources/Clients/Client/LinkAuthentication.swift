import Authentication
import Cryptography
import Messages
import Vocabulary
import Wire

/// The client's side of SASL on one connection: SaslHandshake, then SaslAuthenticate until the mechanism is
/// complete (KIP-152), and all of it again before the session expires (KIP-368).
struct LinkAuthentication: Sendable {
    private let login: SASLLogin
    private let entropy: Entropy
    private var exchange: SASLClient?
    private var renewAt: Instant = .distantFuture

    init(_ login: SASLLogin, entropy: Entropy) {
        self.login = login
        self.entropy = entropy
    }

    var isInProgress: Bool { exchange != nil }

    func needsRenewal(at now: Instant) -> Bool { renewAt <= now }

    mutating func begin() -> any ClientCall {
        exchange = SASLClient(login, entropy: entropy)
        return MessageCall(SaslHandshakeRequest(mechanism: login.mechanism.rawValue), versionMin: 1)
    }

    /// - Returns: the next request, or nil when the connection is authenticated.
    mutating func receive(_ frame: RawSpan, bodyAt: Int, apiKey: Int16, now: Instant) throws(ClientError)
        -> (any ClientCall)?
    {
        if apiKey == SaslHandshakeRequest.apiKey {
            try check(try Self.decode(frame, bodyAt))
            do throws(SASLFailure) { return Self.call(try exchange!.start()) } catch {
                throw failed(error.reason)
            }
        }
        let response: SaslAuthenticateResponse = try Self.decode(frame, bodyAt)
        guard response.errorCode == 0 else {
            throw failed(response.errorMessage ?? ErrorCode.of(response.errorCode).name)
        }
        do throws(SASLFailure) {
            if let next = try exchange!.step(Array(response.authBytes)) { return Self.call(next) }
        } catch {
            throw failed(error.reason)
        }
        exchange = nil
        let lifetime = response.sessionLifetimeMs
        // The margin covers requests that the broker reads late.
        renewAt = lifetime > 0 ? now.adding(milliseconds: max(1, lifetime - lifetime / 4)) : .distantFuture
        return nil
    }

    private func check(_ response: SaslHandshakeResponse) throws(ClientError) {
        switch ErrorCode.of(response.errorCode) {
        case .none: break
        case .unsupportedSaslMechanism:
            throw failed("the listener offers only \(response.mechanisms.joined(separator: ", "))")
        case .illegalSaslState: throw failed("the listener does not use SASL; check security.protocol")
        case let code: throw failed(code.name)
        }
    }

    private func failed(_ reason: String) -> ClientError {
        .authentication("\(login.mechanism.rawValue) authentication failed: \(reason)")
    }

    /// Version 1 reports the session's lifetime, and every broker since Kafka 2.2 has it.
    private static func call(_ bytes: [UInt8]) -> any ClientCall {
        return MessageCall(SaslAuthenticateRequest(authBytes: bytes), versionMin: 1, versionMax: 1)
    }

    private static func decode<Response: ResponseMessage>(_ frame: RawSpan, _ bodyAt: Int) throws(ClientError)
        -> Response
    {
        var at = bodyAt
        do throws(WireError) { return try Response(frame, &at, version: 1) } catch {
            throw .malformed("\(Response.self): \(error)")
        }
    }
}
