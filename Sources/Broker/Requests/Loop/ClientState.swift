package import BrokerRuntime
package import Partitions
package import Vocabulary

/// A request that waits on its connection's loop. A connection has at most one.
package protocol DelayedRequest: AnyObject {
    /// The connection's next request is complete, and cannot begin before this one has its response.
    func nextRequestArrived(apiKey: Int16, frame: UnsafeRawBufferPointer)
    func connectionClosed()
}

/// State that a handler keeps for as long as a connection is open.
package protocol ConnectionResource: AnyObject {
    func connectionClosed()
}

/// What a data loop keeps with a connection.
package final class ClientState {
    /// Replaced when the sender authenticates or identifies itself.
    package var origin: RequestOrigin
    package var delayedRequest: (any DelayedRequest)?
    /// Until then, its fetches of a backlog count as disk reads. Readahead makes most of those look like cache hits.
    package var readsColdUntil: Instant = Instant(nanoseconds: .min)
    /// A connection that has any stays on its loop.
    package var resources: [any ConnectionResource] = [] { didSet { affinity.pin() } }
    /// Saves a lookup, because a producer usually stays with its topic.
    package var lastProduced: Topic?
    package var lastProducedVersion: UInt64 = 0
    /// By `BrokerDisk`.
    package var writeShares: [ObjectIdentifier: WriteShare] = [:]
    package var hasWrittenWithoutAcks: Bool = false
    package var hasForwardedWithoutAcks: Bool = false
    /// The broker is stopping, and reads its last requests regardless of quotas.
    package var isDraining: Bool = false
    /// This broker opened the connection, to another broker.
    package let isOutbound: Bool
    var phase: AuthenticationPhase = .new
    /// Until then, requests need not pass `ClientAuthenticator`.
    package internal(set) var admittedUntil: Instant = Instant(nanoseconds: .min)
    var quotas: ConnectionQuotas?
    var traffic: ClientTraffic.Lease = ClientTraffic.Lease()
    var topicTraffic: TopicClients.Leases = TopicClients.Leases()
    /// Since the last authentication.
    var throttledNanoseconds: Int64 = 0
    var produceTopologyVersion: UInt64 = 0
    package var affinity: LoopAffinity = LoopAffinity()
    var spent: TurnShares.Spent = TurnShares.Spent()
    private(set) var lastClientID: String = ""

    init(origin: RequestOrigin, isOutbound: Bool) {
        self.origin = origin
        self.isOutbound = isOutbound
    }

    /// True on a listener that requires no authentication, too.
    package var isAuthenticationComplete: Bool {
        if case .complete = phase { true } else { false }
    }

    /// Reuses the previous request's string. Invalid UTF-8 is replaced, as in Kafka.
    func clientID(from bytes: UnsafeRawBufferPointer) -> String {
        if !lastClientID.withUTF8({ $0.count == bytes.count && $0.elementsEqual(bytes) }) {
            lastClientID = String(decoding: bytes, as: UTF8.self)
            // Replacement characters must not push it past the length that a forwarded header can hold.
            if lastClientID.utf8.count > Int(Int16.max) {
                lastClientID = String(lastClientID.unicodeScalars.prefix(8000))
            }
        }
        return lastClientID
    }
}

extension BrokerConnection {
    package var client: ClientState { unsafeDowncast(companion!, to: ClientState.self) }

    /// That of the last request.
    package var clientID: String { requestCount == 0 ? usage.clientIDBeforeMove : client.lastClientID }
}

extension ClientState {
    package func resource<Resource: ConnectionResource>(_ type: Resource.Type) -> Resource? {
        for case let resource as Resource in resources { return resource }
        return nil
    }
}
