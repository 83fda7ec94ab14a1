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
    private let turn: LoopTurn
    private let reader: RequestReader
    private let writer: PartitionWriter
    private let streams: LeaderStreams
    private let peers: PeerConnections

    package init(id: LoopID, features: Features, now: Moment, seed: UInt64) {
        loop = LoopEnvironment(id: id, broker: features.broker, now: now, seed: seed)
        services = DataServices(loop: loop, features: features, seed: seed &+ 1)
        (turn, reader, writer) = (loop.turn, services.reader, services.writer)
        (streams, peers) = (services.streams, services.peers)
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
        return peers.dialed(token, address: peer)
    }

    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        loop.begin(at: now)
        peers.dialFailed(token, reason: failure.reason)
        finishCall()
    }

    /// The host asks before it buffers any of the frame.
    package func isAcceptable(frameLength: Int, on connection: BrokerConnection) -> Bool {
        if connection.client.isOutbound { return peers.frameLengths.contains(frameLength) }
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
        if let receiver = connection.receiver {
            let lengths = connection.client.isOutbound ? peers.frameLengths : 8...1024
            return LoopGuard.run {
                connection.readFrames(UnsafeRawBufferPointer(bytes), lengths: lengths, in: turn) {
                    receiver.receive($0)
                }
            }
        }
        if connection.client.isOutbound {
            return LoopGuard.run { peers.read(UnsafeRawBufferPointer(bytes), from: connection) }
        }
        return LoopGuard.run { reader.read(bytes, from: connection) }
    }

    /// The connection's waiting requests are dropped. Its appended records stay.
    package func closed(_ connection: BrokerConnection) {
        if connection.isClosed { return }
        connection.isClosed = true
        let receiver = connection.receiver
        connection.receiver = nil
        receiver?.connectionClosed()
        if !connection.client.isOutbound { services.connections.closed(connection) }
        peers.closed(connection)
        finishCall()
    }

    package func drainWrites(of connection: BrokerConnection) -> UnacknowledgedSource? {
        let client: ClientState = connection.client
        if case .forwarded = client.origin.proof { return client.lastProduced == nil ? nil : .forwarder }
        guard client.hasWrittenWithoutAcks || client.hasForwardedWithoutAcks else { return nil }
        client.isDraining = true
        if connection.throttledUntil.take() != nil { turn.markDirty(connection) }
        return .producer
    }

    package var hasForwardedWrites: Bool { peers.hasDrainingRequests }

    /// Removes a connection that moves to its `targetLoop`. Pass the result to that loop's `adopt`.
    package func release(_ connection: BrokerConnection) -> RequestOrigin {
        connection.isClosed = true
        peers.closed(connection)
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

    /// The host calls this every `LoopLoads.intervalMs` with the thread's CPU use.
    package func reportLoad(percent: Int, now: Moment) {
        loop.begin(at: now)
        switch loop.broker.loopLoads.report(percent, of: loop.id) {
        case nil: return
        case .spread(let target): move(all: false, to: target)
        case .gather(let target): move(all: true, to: target)
        }
        finishCall()
    }

    private func move(all: Bool, to target: LoopID) {
        let (clients, replicas) = (
            services.connections.move(all: all, to: target), services.fetcher.move(all: all, to: target)
        )
        if all || !clients && !replicas { streams.close(all: all) }
    }

    /// Runs what is due.
    /// - Returns: when to call again at the latest, or nil if nothing waits for a time.
    package func advance(to now: Moment) -> Instant? {
        loop.begin(at: now)
        reader.beginTurn()
        if loop.nextWake <= now.instant {
            LoopGuard.run { loop.runDue() }
            finishCall()
        }
        sendRounds()
        let wake = min(min(loop.nextWake, streams.nextRound), loop.endTurn() ?? .distantFuture)
        return wake == .distantFuture ? nil : wake
    }

    package var hasDirty: Bool { turn.hasDirty }

    /// The connections that have bytes to send, must be closed, or may be read again.
    package func takeDirty() -> [BrokerConnection] { turn.takeDirty() }

    package var hasOutbound: Bool {
        turn.hasEffects || writer.hasWritesToStart || streams.nextRound <= loop.now
    }

    /// Ends a round: one journal write for each disk, and one send for each follower. Connections may be dirty afterwards.
    package func takeOutbound() -> [LoopEffect] {
        sendRounds()
        if writer.hasWritesToStart { writer.startWrites() }
        return turn.takeEffects()
    }

    @inline(__always)
    private func sendRounds() {
        if streams.nextRound <= loop.now { LoopGuard.run { streams.sendRounds() } }
    }

    /// Runs what the call has deferred. Each step can cause the others.
    private func finishCall() {
        LoopGuard.run {
            while true {
                if writer.hasLocalWakeUps {
                    writer.runLocalWakeUps()
                } else if peers.needsFlush {
                    peers.flush()
                } else if services.fetcher.hasRequests {
                    services.fetcher.sendRequests()
                } else {
                    break
                }
            }
        }
        if writer.hasWakeUps { writer.postWakeUps() }
    }
}
