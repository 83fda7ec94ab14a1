package import BrokerRuntime
package import Partitions
import Ports
import Replication
import Requests
package import Vocabulary

/// One of a broker's data loops: serves connections, replicates partitions and runs coordinator shards. It only
/// passes events to `DataServices`.
///
/// Confined to one thread, which the host owns. It reads no clock and never waits for an fsync. After each call,
/// the host drains `takeOutbound` and `takeDirty`.
package final class DataLoop {
    let loop: LoopEnvironment
    let services: DataServices

    package init(id: LoopID, features: Features, now: Moment, seed: UInt64) {
        loop = LoopEnvironment(id: id, broker: features.broker, now: now, seed: seed)
        services = DataServices(loop: loop, features: features, seed: seed &+ 1)
        services.fetcher.leadersChanged(loop.broker.earlyCopies.take(for: id))
    }

    deinit { loop.registry.close() }

    // MARK: - Connections

    package func open(listener: String, peer: String, now: Moment) -> BrokerConnection {
        loop.begin(at: now)
        return classified(services.connections.open(listener: listener, address: peer))
    }

    private func classified(_ connection: BrokerConnection) -> BrokerConnection {
        connection.isOnControllerListener = loop.broker.config.controllerListeners.contains(
            connection.listener)
        return connection
    }

    package func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection? {
        loop.begin(at: now)
        defer { finishCall() }
        return services.peers.dialed(token, address: peer)
    }

    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        loop.begin(at: now)
        services.peers.dialFailed(token, reason: failure.reason)
        finishCall()
    }

    /// The host asks before it buffers any of the frame.
    package func isAcceptable(frameLength: Int, on connection: BrokerConnection) -> Bool {
        if connection.client.isOutbound { return services.peers.isAcceptable(frameLength: frameLength) }
        if let max = services.connections.authenticator.frameBytesMax(on: connection) {
            return (0...max).contains(frameLength)
        }
        return RequestReader.isAcceptable(
            frameLength: frameLength, max: loop.broker.config.socketRequestMaxBytes)
    }

    /// `bytes` may be changed in place, and is not kept.
    /// - Returns: the bytes of complete frames that were consumed. The host passes the rest again later.
    package func received(_ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment)
        -> Int
    {
        loop.begin(at: now)
        defer { finishCall() }
        if connection.client.isOutbound {
            return LoopGuard.run { services.peers.read(UnsafeRawBufferPointer(bytes), from: connection) }
        }
        return LoopGuard.run { services.reader.read(bytes, from: connection) }
    }

    /// The connection's waiting requests are dropped. Its appended records stay.
    package func closed(_ connection: BrokerConnection) {
        if connection.isClosed { return }
        connection.isClosed = true
        if !connection.client.isOutbound { services.connections.closed(connection) }
        services.peers.closed(connection)
        finishCall()
    }

    /// Removes a connection that moves to its `targetLoop`. Pass the result to that loop's `adopt`.
    package func release(_ connection: BrokerConnection) -> RequestOrigin {
        connection.isClosed = true
        services.peers.closed(connection)
        defer { finishCall() }
        return services.connections.release(connection)
    }

    package func adopt(_ origin: RequestOrigin, peer: String, now: Moment) -> BrokerConnection {
        loop.begin(at: now)
        return classified(services.connections.adopt(origin, address: peer))
    }

    // MARK: - Messages and time

    package func deliver(_ message: any LoopMessage, now: Moment) {
        loop.begin(at: now)
        LoopGuard.run { loop.registry.mailboxes.deliver(message) }
        finishCall()
    }

    /// Runs what is due.
    /// - Returns: when to call again at the latest, or nil if nothing waits for a time.
    package func advance(to now: Moment) -> Instant? {
        loop.begin(at: now)
        LoopGuard.run {
            services.reader.beginTurn()
            loop.timers.fire(at: now.instant)
            loop.registry.advance()
        }
        finishCall()
        let wake = Instant.earliest(loop.timers.nextWake, loop.registry.nextWake)
        return Instant.earliest(wake, loop.publishCounters())
    }

    /// The connections that have bytes to send, must be closed, or may be read again.
    package func takeDirty() -> [BrokerConnection] { loop.turn.takeDirty() }

    package func takeOutbound() -> [LoopEffect] {
        services.writer.startWrites()
        return loop.turn.takeEffects()
    }

    /// Runs what the call has deferred. Each step can cause the others.
    private func finishCall() {
        LoopGuard.run {
            repeat {
                services.writer.runLocalWakeUps()
                services.peers.flush()
            } while services.fetcher.sendRequests() || services.writer.hasLocalWakeUps
        }
        services.writer.postWakeUps()
    }
}
