import BrokerCore
package import BrokerRuntime
import CommitLog
import HealthChecks
import MetadataLog
package import Quorum
import Requests
package import Vocabulary
import Znodes

/// The loop that keeps the broker's part in the quorum, and serves ZooKeeper's clients where the quorum's state is.
///
/// Confined to one thread, so that busy data loops never delay a heartbeat. Like every loop it asks no clock and waits for no sync of its
/// log. A turn: whatever came is handled and what the leader decides is gathered; at its end, in `takeOutbound`, that goes to the
/// log, as one batch or a few, to the followers, and to the disk by one sync.
package final class QuorumLoop {
    package let member: QuorumMember
    let znodes: ZnodeServer
    private let turn: LoopTurn
    private let mailboxes = Mailboxes()
    private let settings: CoordinationSettings
    private var reporter: QuorumReporter
    private var nextConnectionID: UInt64 = 0
    private var isStopped = false

    /// Brings up the loop on what its directory holds: the newest snapshot is read, and the log behind it.
    init(_ features: Features, _ directory: LogDirectory, _ security: ZooKeeperSecurity, seed: UInt64, now: Moment) throws(StartError) {
        let broker = features.broker
        var chance = SeededGenerator(seed: seed)
        turn = LoopTurn(now: now, clock: broker.clock)
        settings = CoordinationSettings(broker.config)
        reporter = QuorumReporter(metrics: broker.metrics)
        member = try QuorumMember.start(
            broker, directory, monitor: HealthExchange.self, seed: chance.next(), turn: turn)
        znodes = ZnodeServer(member, broker: broker, security: security, turn: turn)
        mailboxes.open(RoutedRequest.self, receive: features.handlers(for: member, turn: turn).execute)
        mailboxes.open(QuorumRequest.self) { [member] in member.handle($0) }
        mailboxes.open(ZnodeAccess.self) { [member, turn] in $0.run(on: member, turn: turn) }
        mailboxes.open(ImageRead.self) { [member, turn] read in member.readImage { turn.emit(.post(read.callback.mail($0))) } }
        mailboxes.open(SyncsDone.self) { [unowned self] in
            for outcome in $0.outcomes {
                member.synced(outcome)
                settle()
            }
        }
    }

    /// Tells ZooKeeper's clients what happened in the quorum. What they ask next may make more happen.
    private func settle() { while let news = member.takeClientNews() { znodes.handle(news) } }

    // MARK: - Connections

    /// A peer has connected: another replica, or a ZooKeeper client, by the listener.
    package func open(listener: String, peer: String, now: Moment) -> BrokerConnection {
        turn.begin(at: now)
        let connection = makeConnection(listener: listener, peer: peer)
        if listener == ZnodeProperties.listenerName {
            znodes.open(connection)
        } else {
            member.open(connection)
        }
        return connection
    }

    private func makeConnection(listener: String, peer: String) -> BrokerConnection {
        nextConnectionID += 1
        return BrokerConnection(id: nextConnectionID, listener: listener, peer: peer)
    }

    /// The connection that was dialed stands.
    package func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection? {
        turn.begin(at: now)
        let connection = makeConnection(listener: "", peer: peer)
        return member.dialed(token, connection) ? connection : nil
    }

    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        turn.begin(at: now)
        member.dialFailed(token, failure)
        settle()
    }

    /// Whether a frame may announce that length. A four-letter word's letters are a length that no frame has.
    package func isAcceptable(frameLength: Int, on connection: BrokerConnection) -> Bool {
        if isOfZooKeeper(connection) { return frameLength >= 0 && frameLength <= settings.frameBytesMax }
        return member.isAcceptable(frameLength: frameLength, on: connection)
    }

    private func isOfZooKeeper(_ connection: BrokerConnection) -> Bool {
        connection.listener == ZnodeProperties.listenerName
    }

    /// - Returns: how many bytes were consumed: whole frames.
    package func received(
        _ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment
    ) -> Int {
        turn.begin(at: now)
        var rest = UnsafeRawBufferPointer(bytes)
        while true {
            let consumed = isOfZooKeeper(connection) ? znodes.received(connection, rest) : member.received(connection, rest)
            settle()
            rest = UnsafeRawBufferPointer(rebasing: rest[consumed...])
            if consumed == 0 || rest.isEmpty { return bytes.count - rest.count }
        }
    }

    package func closed(_ connection: BrokerConnection) {
        guard !connection.isClosed else { return }
        connection.isClosed = true
        if isOfZooKeeper(connection) { znodes.closed(connection) } else { member.closed(connection) }
        settle()
    }

    // MARK: - Turns

    package func deliver(_ message: any LoopMessage, now: Moment) {
        turn.begin(at: now)
        if isStopped { return }
        mailboxes.deliver(message)
        settle()
    }

    /// Fires what is due, and does the next slice of what is long.
    /// - Returns: when to call again at the latest.
    package func advance(to now: Moment) -> Instant? {
        turn.begin(at: now)
        if isStopped { return nil }
        let isBusy = member.advance()
        settle()
        let areAnswersLeft = znodes.advance()
        settle()
        member.endTurn()
        settle()
        reporter.report(member, now: now.instant)
        if isBusy || areAnswersLeft { return now.instant }
        return [member.nextWake, znodes.nextWake].compactMap { $0 }.min()
    }

    package func takeDirty() -> [BrokerConnection] {
        // The host asks after each round of sending: there may be room for what waited for that.
        if !turn.hasDirty {
            member.sendWhereThereIsRoom()
            settle()
            znodes.answerThoseWithRoom()
            settle()
        }
        return turn.takeDirty()
    }

    /// The end of a turn: what was decided in it is proposed.
    package func takeOutbound() -> [LoopEffect] {
        if !isStopped {
            member.endTurn()
            settle()
        }
        return turn.takeEffects()
    }

    /// Lets go of everything in order.
    package func shutdown(now: Moment) {
        turn.begin(at: now)
        if isStopped { return }
        isStopped = true
        member.shutdown()
    }
}
