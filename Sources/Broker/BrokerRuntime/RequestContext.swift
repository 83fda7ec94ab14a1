package import Partitions
package import Vocabulary

/// A request's header, its sender and the destination of its response. Travels with the request between loops.
package struct RequestContext: Sendable {
    package let apiKey: Int16
    package var version: Int16
    package let correlationID: Int32
    package let clientID: String?
    package let origin: RequestOrigin
    package let receivedAt: Instant
    package var target: ReplyTarget

    package init(
        apiKey: Int16, version: Int16, correlationID: Int32, clientID: String?, origin: RequestOrigin,
        receivedAt: Instant, target: ReplyTarget
    ) {
        self.apiKey = apiKey
        self.version = version
        self.correlationID = correlationID
        self.clientID = clientID
        self.origin = origin
        self.receivedAt = receivedAt
        self.target = target
    }

    package func deadline(afterMs timeoutMs: Int32) -> Instant {
        receivedAt.adding(milliseconds: Int64(max(0, timeoutMs)))
    }
}

package enum ReplyTarget: Sendable {
    /// A connection, and the request's position among those of that connection.
    case connection(ConnectionID, sequence: UInt64)
    /// Code in this broker: the sender of an internal request, or the merge of a split request.
    case caller(LoopCallback<EncodedResponse>)
}

package struct ConnectionID: Sendable {
    package let loop: LoopID
    package let number: UInt64

    package init(loop: LoopID, number: UInt64) {
        self.loop = loop
        self.number = number
    }
}

/// The sender of a request. For a forwarded request, the principal and address are the original client's.
package final class RequestOrigin: Sendable {
    package enum Kind: Sendable {
        case client
        /// Another broker. Its requests are never forwarded again.
        case peer
        /// This broker.
        case local
    }

    package let kind: Kind
    package let principal: Principal
    package let listener: String
    /// Without the port.
    package let address: String
    package let connection: ConnectionID?
    /// The broker that the client wanted to reach, if it said so (KIP-1242).
    package let intendedBroker: BrokerID?
    package let proof: IdentityProof
    /// An admin tool, which must be able to inspect a broker with stale metadata.
    package let acceptsStaleMetadata: Bool
    /// The client was shown Kafka's levels of `metadata.version`, so its requests mean those.
    package let usesKafkaLevels: Bool

    /// By SASL or a client certificate.
    package var isAuthenticated: Bool { proof.isAuthenticated }
    package var isDelegationToken: Bool { proof.session?.tokenID != nil }
    /// Such a client reaches only this broker, so its requests are always forwarded.
    package var isHTTP: Bool { if case .http = proof { true } else { false } }

    package init(
        kind: Kind, principal: Principal, listener: String, address: String, connection: ConnectionID?,
        intendedBroker: BrokerID? = nil, proof: IdentityProof = .none, acceptsStaleMetadata: Bool = false,
        usesKafkaLevels: Bool = false
    ) {
        self.usesKafkaLevels = usesKafkaLevels
        self.acceptsStaleMetadata = acceptsStaleMetadata
        self.proof = proof
        self.kind = kind
        self.principal = principal
        self.listener = listener
        self.address = address
        self.connection = connection
        self.intendedBroker = intendedBroker
    }

    package static let local: RequestOrigin = RequestOrigin(
        kind: .local, principal: .anonymous, listener: "", address: "", connection: nil)
}

/// An authorized request on its way to the loop that executes it. The body stays encoded, so that the mailbox
/// does not need to know its type.
package struct RoutedRequest: LoopMessage {
    package let context: RequestContext
    package let body: [UInt8]

    package init(context: RequestContext, body: [UInt8]) {
        self.context = context
        self.body = body
    }
}
