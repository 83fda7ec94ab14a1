import Client
import ClientRuntime
import Logging
import Synchronization
import TLS
import Vocabulary
import ZooKeeper

/// Runs a `ZooKeeperClient`, and replaces it when its session ends.
final class ZnodeThread {
    struct Call: Sendable {
        let request: ZooKeeperRequest
        let path: ExactText
        let isRepeatable: Bool
        let watch: Promise<Void>?
        let deadline: Instant
        let promise: Promise<(reply: ZooKeeperReply, sessionID: Int64)> = Promise()
    }

    private struct Watcher {
        weak var signal: Promise<Void>?
    }

    private static let tickMs: Int64 = 500
    private static let closeMs: Int64 = 1000

    private let inbox: Inbox<Call>
    private let logger: Logger
    private var driver: SocketDriver<ZooKeeperClient>
    private var outage: OutageLog
    /// Kept here without a connection, so that a call that has timed out is never sent.
    private var unsent: [Call] = []
    private var sent: [Int: Call] = [:]
    private var watchers: [ExactText: [Watcher]] = [:]
    private var nextTick: Instant = now()

    init(_ settings: ZooKeeperClient.Settings, tls: TLSContext?, _ inbox: Inbox<Call>, _ logger: Logger) {
        (self.inbox, self.logger, outage) = (
            inbox, logger, OutageLog(logger, "Cannot reach a ZooKeeper port; retrying.")
        )
        driver = SocketDriver(ZooKeeperClient(settings), tls: tls, wakeup: inbox.wakeup)
    }

    private var client: ZooKeeperClient { driver.machines[0] }
    private var hasEnded: Bool { if case .ended = client.state { true } else { false } }

    func run(_ leaders: ZnodeSession.Leaders) {
        while !inbox.isClosed {
            unsent += inbox.take()
            var outputs: [ZooKeeperClient.Output] = []
            driver.perform(0) { client, now in
                if case .connected = client.state {
                    for call in exchange(&unsent, with: []) where !call.promise.isComplete {
                        sent[client.ask(call.request)] = call
                    }
                }
                defer { outputs = client.takeOutputs() }
                return client.step(.woke, at: now)
            }
            outputs.forEach(handle)
            if now() >= nextTick { tick() }
            driver.turn(until: outputs.isEmpty ? nextTick : now(), clearing: inbox.wakeup)
        }
        for call in unsent + sent.values + inbox.take() { call.promise.fail(NeedletailError.closed) }
        signalAll()
        // A successor must not start beside a cancelled leader. If that takes too long, the session is left to expire.
        let patience = now().adding(milliseconds: Int64(client.settings.sessionTimeoutMs))
        while leaders.count.load(ordering: .sequentiallyConsistent) > 0 {
            guard now() < patience else { return }
            driver.turn(until: now().adding(milliseconds: 10), clearing: inbox.wakeup)
        }
        driver.with(0) { client, _ in client.close() }
        let limit = now().adding(milliseconds: Self.closeMs)
        while !hasEnded, now() < limit { driver.turn(until: limit, clearing: inbox.wakeup) }
    }

    private func handle(_ output: ZooKeeperClient.Output) {
        switch output {
        case .changed(.connected): break
        case .changed(let state):
            signalAll()
            if state == .ended(.sessionExpired) {
                logger.warning(
                    "The session has expired, and its ephemeral znodes are gone; opening a new one.")
            }
        case .fired(let event):
            for watcher in watchers.removeValue(forKey: event.path.exact) ?? [] {
                watcher.signal?.succeed(())
            }
        case .replied(let token, let reply):
            guard let call = sent.removeValue(forKey: token) else { return }
            if call.isRepeatable, case .failure(let code) = reply,
                [.connectionLoss, .sessionExpired].contains(code)
            {
                return unsent.append(call)
            }
            if let signal = call.watch { watchers[call.path, default: []].append(Watcher(signal: signal)) }
            call.promise.succeed((reply, client.session?.id ?? 0))
        }
    }

    private func signalAll() {
        for watcher in exchange(&watchers, with: [:]).values.joined() { watcher.signal?.succeed(()) }
    }

    private func tick() {
        nextTick = now().adding(milliseconds: Self.tickMs)
        // A new session is opened on demand, so that a wrong password is not tried endlessly.
        let isWanted = !unsent.isEmpty
        let refusal = driver.handshakeFailure.take() ?? client.authenticationFailure
        if let refusal, hasEnded || client.session == nil {
            for call in unsent { call.promise.fail(NeedletailError(.accessDenied, refusal)) }
        }
        for call in unsent + sent.values where call.deadline <= now() {
            call.promise.fail(
                NeedletailError(.unavailable, "\(call.path): \(client.unreachable ?? "no response in time")"))
        }
        unsent.removeAll(where: \.promise.isComplete)
        watchers = watchers.mapValues { $0.filter { $0.signal?.isComplete == false } }.filter { !$1.isEmpty }
        outage.update(refusal ?? client.unreachable)
        if hasEnded, isWanted {
            driver = SocketDriver(ZooKeeperClient(client.settings), tls: driver.tls, wakeup: inbox.wakeup)
        }
    }
}
