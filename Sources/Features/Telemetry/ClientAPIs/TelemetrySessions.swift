import BrokerRuntime
import Configuration
import Partitions
package import Requests
import Telemetry
import Vocabulary

/// A connection's client instance. As in Kafka, it ends with the connection.
final class TelemetrySession: ConnectionResource {
    var instance: ClientInstance
    let source: SeriesSource
    private unowned let loop: LoopEnvironment
    private var latency: (milliseconds: (average: Double, max: Double), expiry: Instant)?

    fileprivate init(_ instance: ClientInstance, _ source: SeriesSource, _ loop: LoopEnvironment) {
        self.instance = instance
        self.source = source
        self.loop = loop
    }

    var latencyMs: (average: Double, max: Double)? {
        latency.flatMap { loop.now < $0.expiry ? $0.milliseconds : nil }
    }

    /// - Returns: the dropped series.
    func store(_ pushed: PushedMetrics) -> [DropReason: Int] {
        let lifetimeMs = instance.requested.lifetimeMs
        latency = (pushed.latencyMs, loop.now.adding(milliseconds: lifetimeMs))
        return loop.telemetry.store(pushed, from: source, lifetimeMs: lifetimeMs, at: loop.now)
    }

    func connectionClosed() { loop.telemetry.disconnect(source, at: loop.now) }
}

/// Matches the clients of one data loop against the subscriptions.
package final class TelemetrySessions {
    let bytesMax: Int
    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private var subscriptions: Subscriptions = Subscriptions()
    private var topologyVersion: UInt64?

    package init(loop: LoopEnvironment, connections: ClientConnections) {
        self.loop = loop
        self.connections = connections
        bytesMax = loop.configs[TelemetryProperties.maxBytes]
    }

    /// A connection has one session at a time, and keeps it only if metrics are requested from it.
    func session(of id: UUID128, _ context: RequestContext) -> (TelemetrySession, BrokerConnection)? {
        guard let connection = connections[context.origin.connection] else { return nil }
        updateSubscriptions()
        let (origin, clientID) = (context.origin, context.clientID ?? "")
        let requested = subscriptions.requested(from: [
            "client_instance_id": id.description, "client_id": clientID,
            "client_software_name": connection.usage.softwareName,
            "client_software_version": connection.usage.softwareVersion,
            "client_source_address": origin.address, "client_source_port": "\(connection.peerPort)",
        ])
        let source = SeriesSource(
            principal: origin.principal.name.text, address: origin.address,
            connection: "\(loop.id.index)-\(connection.id)", clientID: clientID, instance: id)
        if let known = connection.client.resource(TelemetrySession.self) {
            if known.source == source, known.instance.requested == requested { return (known, connection) }
            if known.source != source || requested.prefixes.isEmpty {
                loop.telemetry.remove(known.source)
            }
            connection.client.resources.removeAll { $0 === known }
        }
        let session = TelemetrySession(ClientInstance(id: id, requested: requested), source, loop)
        if !requested.prefixes.isEmpty { connection.client.resources.append(session) }
        return (session, connection)
    }

    private func updateSubscriptions() {
        guard topologyVersion != loop.topology.version else { return }
        topologyVersion = loop.topology.version
        for name in subscriptions.update(from: loop.topology.image) {
            loop.turn.log(
                .warning,
                "Ignored a client metrics subscription with an invalid pattern; correct its match config.",
                [("subscription", name)])
        }
    }
}

extension LoopEnvironment {
    fileprivate var telemetry: SharedTelemetry { registry.part() }
}
