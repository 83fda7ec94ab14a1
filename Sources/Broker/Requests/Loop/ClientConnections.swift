package import BrokerRuntime
package import Partitions
import Vocabulary

/// The client connections of one data loop. Every response to them ends in `complete`.
package final class ClientConnections {
    /// What a client that does not read can make the broker buffer, apart from the response that exceeds it.
    private static let outputBytesMax: Int = 256 << 10

    package let authenticator: ClientAuthenticator
    package let quotas: QuotaEnforcer
    private let loop: LoopEnvironment
    private var connections: [UInt64: BrokerConnection] = [:]
    private var rejections: RejectionLimiter = RejectionLimiter()
    private var unread: UnreadAnswers
    private var watchesStalls: Bool = false

    package init(loop: LoopEnvironment) {
        self.loop = loop
        unread = UnreadAnswers(loop.broker)
        authenticator = ClientAuthenticator(loop: loop)
        quotas = QuotaEnforcer(loop: loop)
    }

    var loopID: LoopID { loop.id }
    package var count: Int { connections.count }
    /// In no particular order.
    package var all: [BrokerConnection] { Array(connections.values) }

    /// Nil if the connection is closed or belongs to another loop.
    package subscript(id: ConnectionID?) -> BrokerConnection? {
        guard let id, id.loop == loop.id else { return nil }
        return connections[id.number]
    }

    package func open(listener: String, address: String) -> BrokerConnection {
        loop.counters.connectionsOpened += 1
        let connection = add(listener: listener, address: address)
        authenticator.opened(connection)
        return connection
    }

    /// Takes over a connection that another loop has released, or a new one of the HTTP API.
    package func adopt(_ origin: RequestOrigin, address: String) -> BrokerConnection {
        let connection = add(listener: origin.listener, address: address)
        connection.client.origin = RequestOrigin(
            kind: origin.kind, principal: origin.principal, listener: origin.listener,
            address: origin.address,
            connection: connection.client.origin.connection, intendedBroker: origin.intendedBroker,
            proof: origin.proof, acceptsStaleMetadata: origin.acceptsStaleMetadata,
            usesKafkaLevels: origin.usesKafkaLevels)
        authenticator.complete(connection)
        if origin.isHTTP {
            // It stays on this loop, which has its connections to other brokers.
            connection.client.affinity.pin()
            loop.counters.connectionsOpened += 1
        } else {
            connection.client.affinity = LoopAffinity(hasMoved: true)
            loop.counters.connectionsMoved += 1
        }
        return connection
    }

    /// Sends all producers and consumers to another loop, or those with up to half of the recent traffic.
    /// - Returns: whether there were any.
    package func move(all: Bool, to target: LoopID) -> Bool {
        let costs = connections.values.compactMap { connection in
            // A request costs about as much as 16 KiB of records.
            let total =
                connection.usage.requestBytes &+ connection.usage.responseBytes &+ connection.usage.requests
                << 14
            return connection.client.affinity.takeCost(total: total).map {
                (cost: $0, connection: connection)
            }
        }
        let share = all ? Int.max : costs.reduce(0) { $0 &+ $1.cost } / 2
        var moved = 0
        for (cost, connection) in costs.sorted(by: {
            ($0.cost, $0.connection.id) > ($1.cost, $1.connection.id)
        }) where all || cost > 0 && cost <= share - moved {
            connection.client.affinity.move(to: target)
            moved &+= cost
        }
        return moved > 0
    }

    /// Gives up an idle connection that moves to another loop.
    package func release(_ connection: BrokerConnection) -> RequestOrigin {
        connections[connection.id] = nil
        connection.usage.clientIDBeforeMove = connection.clientID
        return connection.client.origin
    }

    private func add(listener: String, address: String) -> BrokerConnection {
        let connection = loop.makeConnection(listener: listener, address: address, isOutbound: false)
        connection.outputMax = Self.outputBytesMax
        connection.output.account = loop.broker.memory.responses
        connection.usage.openedAt = loop.now
        connections[connection.id] = connection
        return connection
    }

    package func closed(_ connection: BrokerConnection) {
        connections[connection.id] = nil
        loop.counters.connectionsClosed += 1
        connection.client.delayedRequest.take()?.connectionClosed()
        for resource in exchange(&connection.client.resources, with: []) { resource.connectionClosed() }
        loop.work.drop(of: connection)
    }

    /// Closes a connection that broke the protocol or a limit.
    @inline(never)
    package func reject(
        _ connection: BrokerConnection, _ message: String, _ fields: [(key: String, value: String)] = []
    ) {
        loop.counters.connectionsRefused += 1
        var fields = fields + [("peer", connection.peer), ("listener", connection.listener)]
        let client = connection.client
        if !client.lastClientID.isEmpty {
            fields.append(("client.id", String(client.lastClientID.unicodeScalars.prefix(255))))
        }
        if client.origin.isAuthenticated { fields.append(("principal", client.origin.principal.name.text)) }
        if let count = rejections.admit([message] + fields.map(\.value), at: loop.now) {
            loop.turn.log(.warning, message, fields + [("connections", "\(count)")])
        }
        loop.turn.close(connection)
    }

    /// Releases a response that was written to `connection.queue(for: sequence)`, and counts it.
    /// - Parameter bytes: the memory that it takes, without file regions.
    package func complete(
        _ context: RequestContext, _ sequence: UInt64, on connection: BrokerConnection, bytes: Int,
        _ errors: ErrorCounts
    ) {
        connection.replyWritten(sequence)
        loop.turn.markDirty(connection)
        count(context, errors)
        connection.usage.responseBytes &+= bytes
        if !errors.entries.isEmpty { connection.usage.add(errors, of: context) }
        for backlogged in unread.note(bytes, among: connections.values) {
            backlogged.output.discard()
            reject(
                backlogged, "Response buffer limit exceeded; closed the connection with the largest backlog.")
        }
        if !watchesStalls, connection.output.progress != nil { watchStalls() }
    }

    private func watchStalls() {
        watchesStalls = true
        loop.timers.schedule(at: loop.now.adding(milliseconds: UnreadAnswers.stallMs)) { [unowned self] in
            for stalled in unread.stalled(among: connections.values) {
                stalled.output.discard()
                loop.broker.memory.responses.noteRefusal()
                reject(
                    stalled, "Other clients wait for response memory; closed a connection that does not read."
                )
            }
            if unread.progress.isEmpty { watchesStalls = false } else { watchStalls() }
        }
    }

    /// Counts a request whose response is not sent: it had acks=0, or its connection is closed.
    package func count(_ context: RequestContext, _ errors: ErrorCounts) { loop.count(context, errors) }

    /// Stops reading from a connection for the `throttle_time_ms` of its last response (KIP-219).
    package func throttle(_ connection: BrokerConnection, milliseconds: Int32) {
        quotas.pause(connection, milliseconds: milliseconds)
    }
}
