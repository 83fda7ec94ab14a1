import BrokerRuntime
import CLinux
import Glibc
import Logging
import Partitions
import Platform
import Synchronization
import TLS
import Vocabulary

/// One data loop, or the quorum loop: a thread with its own epoll, receive buffers and connections, around the
/// broker's `LoopLogic`.
///
/// A turn: wait for events; per connection that is readable up to 1 MiB, its requests handled in place,
/// its answers sent at once; then what was posted to others, timers, and connections that have more to send.
/// Unsafe pointers stay in this file, its `+` files, `BufferPool`, `FrameBuffer`, `SocketSender` and `SubmissionBatch`.
final class LoopThread<Logic: LoopLogic> {
    let id: LoopID
    let context: LoopContext
    let mailbox: Mailbox<HostMessage>
    let logic: Logic
    let settings: ReactorSettings
    let epoll: Int32
    let shared: UnsafeMutableRawBufferPointer  // Where bursts are read to while no large frame is pending.
    let sender: SocketSender
    private let dialer: Dialer
    var pool = BufferPool()
    var connections = ConnectionTable()
    var acceptor: Acceptor?
    var now: Moment
    private var sendQueue: [SocketConnection] = []
    var bufferedInputQueue: [SocketConnection] = []
    var authenticationDeadlines: AuthenticationDeadlines
    /// Separate, so that clients cannot displace the handshakes of other nodes.
    var authenticationMemory: (clients: AuthenticationMemory, quorum: AuthenticationMemory)
    var coalescedReads = CoalescedReads()
    /// Of the requests whose writes have not been started.
    var gatheredBytes: Int = 0
    /// Made with the first write that the logic wants.
    var writes: WriteRing?
    var hasNoWrites = false
    private let watched: LoopWatchdog.Loop
    private var idle: IdleWheel
    private var load: LoadMeter
    private var inbox: [HostMessage] = []
    private var drain: ProducerDrain?
    private var finishBy: Instant?
    private var lastTrim: Instant
    var nextLook: Instant

    /// What epoll carries for the mailbox, for listeners and for connections being made; connections have their
    /// key there.
    private static var mailboxWord: UInt64 { 1 << 56 }
    static var listenerWord: UInt64 { 2 << 56 }
    static var writesWord: UInt64 { 8 << 56 }
    static var sharedBytes: Int { 256 << 10 }
    static var gatheredBytesMax: Int { 512 << 10 }

    @_optimize(none)
    init(
        id: LoopID, context: LoopContext, mailbox: Mailbox<HostMessage>, logic: Logic,
        listeners: [OpenListener]
    ) {
        self.id = id
        self.context = context
        self.mailbox = mailbox
        self.logic = logic
        settings = context.settings
        watched = context.watchdog.watch(id)
        now = SystemClock.now()
        idle = IdleWheel(idleNanoseconds: settings.idleNanoseconds, now: now.instant)
        authenticationDeadlines = AuthenticationDeadlines(timeoutMs: settings.authenticationTimeoutMs)
        authenticationMemory = (.forClients(sharedBy: id == .quorum ? 2 : settings.dataLoops, settings.memoryBudget), .forQuorum)
        load = LoadMeter(now: now.instant)
        lastTrim = now.instant
        nextLook = Instant(nanoseconds: now.instant.nanoseconds + settings.lookNanoseconds)
        shared = .allocate(byteCount: Self.sharedBytes, alignment: 4096)
        sender = SocketSender(context: context, mailbox: mailbox)
        epoll = nt_epoll_create()
        if epoll < 0 { fatalError("epoll: \(String(cString: strerror(errno)))") }
        dialer = Dialer(context: context, mailbox: mailbox, epoll: epoll)
        pool.pooledBytesMax = settings.memoryBudget.scaled(pool.pooledBytesMax)
        watch(mailbox.descriptor, Self.mailboxWord, events: NT_READABLE | NT_EDGE_TRIGGERED)
        if !listeners.isEmpty { acceptor = Acceptor(listeners) }
        watched.set(listeners: listeners.map(\.descriptor))
        for (position, listener) in listeners.enumerated() {
            nt_set_receive_buffer(listener.descriptor, settings.receiveBufferBytes)
            watch(listener.descriptor, Self.listenerWord | UInt64(position))
        }
    }

    deinit {
        shared.deallocate()
        close(epoll)
    }

    func watch(_ descriptor: Int32, _ word: UInt64, events: UInt32 = NT_READABLE) {
        if nt_epoll_add(epoll, descriptor, events, word) != 0 {
            fatalError("epoll: \(String(cString: strerror(errno)))")
        }
    }

    /// Runs until told to finish and everything is closed.
    func run() {
        var events = [nt_event](repeating: nt_event(), count: 256)
        var timeout: Int32 = 0
        while !isFinished {
            let count = wait(for: &events, timeout: timeout)
            now = SystemClock.now()
            for index in 0..<max(0, Int(count)) { handle(events[index]) }
            if coalescedReads.nextDue <= now.instant { for connection in coalescedReads.expire(at: now.instant) { readAndSettle(connection) } }
            readBuffered()
            sendToQueued()
            settle()
            timeout = endTurn()
            watched.turnEnded()
            #if SANITIZED
                PlantedMemoryBug.turnEnded()
            #endif
        }
        finish()
    }

    private func handle(_ event: nt_event) {
        if event.data & Self.mailboxWord != 0 { return readMailbox() }
        if event.data & Self.writesWord != 0 { return writesEnded() }
        if event.data & Dialer.epollTag != 0 { return dialEnded(UInt32(truncatingIfNeeded: event.data)) }
        if event.data & Self.listenerWord != 0 { return accept(at: Int(event.data & 0xFF)) }
        guard let connection = connections[word: event.data] else { return }  // Closed earlier in this turn.
        if let handshake = connection.handshake { return continueHandshake(connection, handshake) }
        if event.events & (NT_ERROR | NT_HANGUP | NT_PEER_CLOSED) != 0 {
            sender.submit(connection)
            // A throttled acks=0 producer may close as soon as it has written its last request.
            guard event.events & (NT_ERROR | NT_HANGUP) == 0 || drain != nil, !connection.charge.isWaiting, connection.hasWorkLeft else {
                return drop(connection)
            }
            connection.hasPeerClosed = true
            updateInterest(connection)
        }
        if event.events & NT_WRITABLE != 0 {
            connection.sending.becameWritable()
            sendAndResume(connection)
        }
        if event.events & NT_READABLE != 0, connection.broker.hostIndex >= 0 { readAndSettle(connection) }
    }

    func readAndSettle(_ connection: SocketConnection) {
        sender.submitIfDue(at: now.instant)
        read(connection)
        settleConnections()
        if connection.unauthenticatedBytes > 0 { enforceAuthenticationBudget() }
        now = SystemClock.now()
    }

    // MARK: - Turns

    /// Sends what connections have, and passes on what the logic wants of others, until nothing is left of
    /// either.
    /// - Returns: whether there was anything.
    @discardableResult
    func settle() -> Bool {
        var wasBusy = false
        gatheredBytes = 0
        while true {
            if settleConnections() { wasBusy = true }
            guard logic.hasOutbound else { return wasBusy }
            let effects = logic.takeOutbound()
            // Followers get their records before this broker starts its own write, because their path is longer.
            let hasSent = settleConnections()
            if effects.isEmpty, !hasSent { return wasBusy }
            context.run(effects, dial: beginToDial, write: beginToWrite)
            wasBusy = true
        }
    }

    func runEffects() {
        gatheredBytes = 0
        context.run(logic.takeOutbound(), dial: beginToDial, write: beginToWrite)
    }

    @discardableResult
    private func settleConnections() -> Bool {
        var wasBusy = false
        while true {
            guard logic.hasDirty else { return wasBusy }
            let dirty = logic.takeDirty()
            if dirty.isEmpty { return wasBusy }
            wasBusy = true
            for broker in dirty where broker.hostIndex >= 0 {
                guard let connection = connections[broker.hostIndex], connection.broker === broker else {
                    continue
                }
                sendAndResume(connection)
            }
        }
    }

    /// Sends what waits; a connection that was not read because of it may be read again then.
    func sendAndResume(_ connection: SocketConnection) {
        if connection.broker.isAborted { return drop(connection) }
        send(connection)
        if let target = connection.broker.targetLoop, connection.canMove, !isFinishing { return move(connection, to: target) }
        if connection.broker.hostIndex >= 0 { resume(connection) }
    }

    private func send(_ connection: SocketConnection) {
        guard connection.broker.hostIndex >= 0 else { return }
        if connection.handshake != nil {
            if connection.broker.isClosing { drop(connection) }
            return
        }
        switch sender.send(connection, now: now.instant) {
        case .waits: break
        case .failed: return drop(connection)
        case .yields: if !exchange(&connection.isQueued, with: true) { sendQueue.append(connection) }
        case .drained:
            if connection.broker.isClosing { return drop(connection) }
            finishConnection(connection)
        }
        updateInterest(connection)
    }

    private func sendToQueued() {
        if let batch = sender.batch, batch.hasStalled { for connection in batch.takeStalled() { sendAndResume(connection) } }
        if sendQueue.isEmpty { return }
        let queued = sendQueue
        sendQueue.removeAll(keepingCapacity: true)
        for connection in queued {
            connection.isQueued = false
            sendAndResume(connection)
        }
    }

    /// - Returns: how long epoll may wait, in milliseconds.
    private func endTurn() -> Int32 {
        if !dialer.isIdle { dialer.advance(to: now.instant) { logic.dialFailed($0.token, $1, now: now) } }
        closeUnauthenticated()
        if acceptor?.throttle.nextDue ?? .distantFuture <= now.instant { resumeAccepting() }
        if let percent = load.percent(at: now.instant) { logic.reportLoad(percent: percent, now: now) }
        if drain?.nextCheck ?? .distantFuture <= now.instant { continueDrain() }
        var wake = logic.advance(to: now)
        let wasBusy = settle()
        if id == .quorum { context.quorumRanAt.store(now.instant.nanoseconds, ordering: .releasing) }
        if idle.nextTick <= now.instant {
            for key in idle.takeDue(now.instant) { if let connection = connections[key] { closeIfIdle(connection) } }
        }
        lookAtFrames()
        if acceptor?.hasRefusals == true { acceptor?.report(now.instant, context.logger) }
        if now.instant - lastTrim > 5_000_000_000 {
            lastTrim = now.instant
            pool.trim()
        }
        // What was read on while answers went out may have set timers that `wake` does not know of.
        if !sendQueue.isEmpty || !bufferedInputQueue.isEmpty || wasBusy { return 0 }
        wake = min(min(wake ?? .distantFuture, idle.nextTick), min(nextLook, coalescedReads.nextDue))
        wake = min(min(wake!, authenticationDeadlines.nextDue), acceptor?.throttle.nextDue ?? .distantFuture)
        if !dialer.isIdle { wake = min(wake!, dialer.nextDue) }
        if let due = finishBy ?? drain?.nextCheck { wake = min(wake!, due) }
        let milliseconds = (wake! - now.instant + 999_999) / 1_000_000
        return Int32(max(0, min(milliseconds, 1000)))
    }

    private func readMailbox() {
        mailbox.take(into: &inbox)
        for message in inbox {
            switch message {
            case .broker(let message): logic.deliver(message, now: now)
            case .adopt(let descriptor, let listener, let peer, let port):
                // It may be closed without becoming a connection.
                watched.remove(socket: descriptor)
                adopt(descriptor, listener: listener, peer: peer, port: port)
            case .moved(let moved): adopt(moved)
            case .adminClient(let client): adopt(client)
            case .httpClient(let descriptor, let origin): adopt(descriptor, ofHTTPClient: origin)
            case .resolved(let dial, let addresses):
                if let key = dialer.takeOutdated(dial, addresses), let connection = connections[key] { drop(connection) }
                dialer.resolved(dial, addresses, now.instant)
            case .placed(let key, let lacking): placed(key, lacking)
            case .warmed(let key):
                guard let connection = connections[key] else { continue }
                connection.sending.pagesLoaded()
                sendAndResume(connection)
            case .handshakeStepped(let key): handshakeStepped(key)
            case .finish(let deadline, let drainMs):
                drain = ProducerDrain(forMs: drainMs, thenFinishingBy: deadline, now: now.instant)
                continueDrain()
            }
        }
        inbox.removeAll(keepingCapacity: true)
    }

    // MARK: - Connections come and go

    func adopt(_ descriptor: Int32, listener: OpenListener, peer: String, port: UInt16) {
        guard finishBy == nil else {
            limits(of: listener).release(peer)
            close(descriptor)
            return
        }
        let broker = logic.open(listener: listener.name, peer: peer, now: now)
        broker.peerPort = port
        let handshake = settings.tls[listener.name].map { ServerHandshake(descriptor: descriptor, listener: $0, isUrgent: listener.isForReplicas) }
        let connection = insert(
            descriptor, broker, limits: limits(of: listener),
            memory: listener.isForReplicas ? nil : context.memory, transport: handshake.map { .handshaking($0) } ?? .plaintext)
        connection.mayBeKafkaClient = listener.isForReplicas
        if let milliseconds = listener.greetingMs {
            connection.acceptedAt = now.instant
            connection.greetBy = now.instant.adding(milliseconds: milliseconds)
        }
        if connection.handshake != nil || broker.awaitsAuthentication {
            authenticationDeadlines.add(connection.key, now: now.instant)
        }
        if nt_epoll_add(epoll, descriptor, connection.interest, connection.key.word) != 0 { drop(connection) }
    }

    /// Serves one end of a socket pair as a Kafka connection whose client the HTTP server has already identified.
    /// The HTTP API limits the number of these connections itself.
    @_optimize(none)
    private func adopt(_ descriptor: Int32, ofHTTPClient origin: RequestOrigin) {
        if isFinishing { return _ = close(descriptor) }
        let broker = logic.adopt(origin, peer: origin.address, now: now)
        let connection = insert(descriptor, broker, limits: nil, memory: context.memory)
        connection.isNew = false
        if nt_epoll_add(epoll, descriptor, connection.interest, connection.key.word) != 0 { drop(connection) }
    }

    private func beginToDial(_ dial: Dial) { if !isFinishing { dialer.begin(dial, now.instant) } }

    private func dialEnded(_ number: UInt32) {
        guard let socket = dialer.socketReady(number, now.instant) else { return }
        guard let broker = logic.dialed(socket.dial.token, peer: socket.address, now: now) else { return _ = close(socket.descriptor) }
        broker.isExemptFromIdle = true
        if let tls = socket.tls { broker.transport = .tls(subject: tls.peerSubject) }
        let connection = insert(socket.descriptor, broker, limits: nil, memory: nil, transport: .init(socket.tls))
        if socket.awaitsLookup { dialer.addUnconfirmed(number, connection.key, address: socket.address) }
        if nt_epoll_modify(epoll, socket.descriptor, connection.interest, connection.key.word) != 0 { drop(connection) }
        updateInterest(connection)
    }

    private func move(_ connection: SocketConnection, to target: LoopID) {
        guard nt_epoll_remove(epoll, connection.descriptor) == 0 else { return drop(connection) }
        CoalescedReads.cancel(connection)
        let (broker, received) = (connection.broker, Array(connection.input.bytes))
        detach(connection)
        let origin = logic.release(broker)
        let moved = MovedConnection(
            descriptor: connection.descriptor, origin: origin, peer: broker.peer,
            peerPort: broker.peerPort, limits: connection.limits, memory: connection.memory,
            transport: broker.transport, usage: broker.usage, received: received, tls: connection.release())
        context.watchdog.assign(socket: moved.descriptor, to: target)
        context.mailboxes[target.index].post(.moved(moved))
    }

    private func adopt(_ moved: MovedConnection) {
        let broker = logic.adopt(moved.origin, peer: moved.peer, now: now)
        broker.peerPort = moved.peerPort
        broker.transport = moved.transport
        broker.usage = moved.usage
        let connection = insert(moved.descriptor, broker, limits: moved.limits, memory: moved.memory, transport: .init(moved.tls))
        connection.isNew = false
        if isFinishing || nt_epoll_add(epoll, moved.descriptor, connection.interest, connection.key.word) != 0 {
            return drop(connection)
        }
        var received = moved.received
        if !received.isEmpty { received.withUnsafeMutableBytes { process(connection, $0) } }
        updateInterest(connection)
    }

    func insert(
        _ descriptor: Int32, _ broker: BrokerConnection, limits: ConnectionLimits?, memory: RequestMemory?,
        transport: SocketConnection.Transport = .plaintext
    ) -> SocketConnection {
        let key = connections.nextKey()
        broker.hostIndex = key.slot
        let connection = SocketConnection(
            descriptor: descriptor, key: key, broker: broker, limits: limits, memory: memory, transport: transport, now: now.instant)
        connections.insert(connection)
        watched.add(socket: descriptor)
        idle.insert(key, deadline: Instant(nanoseconds: now.instant.nanoseconds + settings.idleNanoseconds))
        return connection
    }

    /// Closes at once; what is queued is not sent.
    func drop(_ connection: SocketConnection) {
        guard connection.broker.hostIndex >= 0 else { return }
        forget(connection)
        let (handshake, session) = (connection.handshake, connection.release())
        if let handshake {
            _ = nt_epoll_remove(epoll, connection.descriptor)
            return handshake.abandon()
        }
        if connection.broker.isAborted {
            var reset = linger(l_onoff: 1, l_linger: 0)
            setsockopt(connection.descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
        }
        if let session { endSession(session, of: connection) }
        close(connection.descriptor)
    }

    /// Releases everything of a connection but its socket and TLS session.
    func forget(_ connection: SocketConnection) {
        detach(connection)
        logic.closed(connection.broker)
        connection.limits?.release(connection.broker.peer)
    }

    private func detach(_ connection: SocketConnection) {
        sender.submit(connection)
        connection.broker.hostIndex = -1
        connections.remove(connection)
        watched.remove(socket: connection.descriptor)
        connection.input.release(to: &pool)
        connection.charge.forwardedBytes = 0
        account(connection, isFrameOver: true)
        charge(connection, unauthenticatedBytes: 0)
    }

    /// Watches the socket for what can be done with it just now.
    func updateInterest(_ connection: SocketConnection) {
        guard connection.broker.hostIndex >= 0, connection.handshake == nil else { return }
        let isUnknown = connection.broker.awaitsAuthentication || connection.greetBy != nil
        charge(connection, unauthenticatedBytes: isUnknown ? connection.bufferedBytes : 0)
        var interest: UInt32 = 0
        if connection.charge.isWaiting {
            interest |= NT_PEER_CLOSED  // Of one that is read the end is read too.
        } else if connection.broker.wantsRead, finishBy == nil {
            interest |= NT_READABLE
            if let tls = connection.tls, !connection.isQueuedToRead, tls.hasBufferedInput {
                connection.isQueuedToRead = true
                bufferedInputQueue.append(connection)
            }
        } else if connection.broker.throttledUntil != nil, !connection.hasPeerClosed {
            interest |= NT_PEER_CLOSED
        }
        if connection.sending.isBlocked { interest |= NT_WRITABLE }
        guard interest != connection.interest else { return }
        connection.interest = interest
        if nt_epoll_modify(epoll, connection.descriptor, interest, connection.key.word) != 0 {
            drop(connection)
        }
    }

    private func closeIfIdle(_ connection: SocketConnection) {
        // A throttled connection is silent on our orders.
        if let until = connection.broker.throttledUntil { connection.lastActive = max(connection.lastActive, until) }
        // One that is exempt is looked at again like one that was busy just now: it may not stay exempt.
        let lastActive = connection.broker.isExemptFromIdle ? now.instant : connection.lastActive
        let deadline = Instant(nanoseconds: lastActive.nanoseconds + settings.idleNanoseconds)
        guard deadline <= now.instant else { return idle.insert(connection.key, deadline: deadline) }
        context.logger.debug(
            "Closed an idle connection.",
            metadata: [
                "peer": "\(connection.broker.peer)", "unsent.bytes": "\(connection.broker.output.byteCount)",
            ])
        drop(connection)
    }

    // MARK: - The end

    private func stopAccepting() {
        watched.set(listeners: [])
        acceptor?.close()
        acceptor = nil
    }

    @inline(never)
    private func continueDrain() {
        guard var current = drain.take() else { return }
        if acceptor != nil { stopAccepting() }
        let isBusy: Bool = current.check(Array(connections.all), of: logic, now: now.instant)
        let hasExpired: Bool = current.hasExpired(at: now.instant)
        // A connection may still move to another loop.
        let isQuiet: Bool = id == .quorum || context.setQuiet(id, !isBusy || hasExpired)
        guard isQuiet || hasExpired else { return drain = current }
        if isBusy {
            context.logger.warning("Closing the connections of producers that still send; their last writes with acks=0 may be lost.")
        }
        beginToFinish(by: current.finishDeadline(at: now.instant))
    }

    @_optimize(none)
    private func beginToFinish(by deadline: Instant) {
        finishBy = deadline
        stopAccepting()
        dialer.cancelAll()
        for connection in connections.all { finishConnection(connection) }
    }

    /// While the loop finishes: closes the connection once it has had its answers.
    func finishConnection(_ connection: SocketConnection) {
        guard finishBy != nil else { return }
        sender.submit(connection)
        if connection.broker.output.isEmpty, !connection.broker.hasRepliesOutstanding, !connection.hasUnsentRecords {
            drop(connection)
        } else {
            updateInterest(connection)
        }
    }

    /// No more requests are taken.
    var isFinishing: Bool { finishBy != nil }

    private var isFinished: Bool {
        guard let finishBy else { return false }
        return now.instant >= finishBy || connections.count == 0 && (id == .quorum || context.loopDrained(id))
    }

    @_optimize(none)
    private func finish() {
        for connection in connections.all { drop(connection) }
        settle()
        awaitWrites()
        logic.shutdown(now: SystemClock.now())
        settle()
    }
}
