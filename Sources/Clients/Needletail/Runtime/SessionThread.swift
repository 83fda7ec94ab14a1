import Client
import ClientSessions
import ClientSockets
import Synchronization
import TLS
import Vocabulary

/// What a session's completions want done after its lock is released. Resuming or cancelling a task can run the
/// application's code.
final class DeferredActions {
    fileprivate var actions: [@Sendable () -> Void] = []

    func add(_ action: @escaping @Sendable () -> Void) { actions.append(action) }

    func signal(_ promise: Promise<Void>) -> () -> Void { { self.add { promise.succeed(()) } } }

    func completion<Value>(of promise: Promise<Value>) -> Completion<Value> {
        { result in self.add { promise.complete { try result.get() } } }
    }
}

/// Drives a session on a thread of its own, so that leases end on time while the application keeps every core busy.
/// Tasks use the session under a lock, which no I/O holds.
final class SessionThread<Session: ClientSession>: @unchecked Sendable {
    private struct Machine: ClientMachine {
        let thread: SessionThread

        func step(_ event: LinkEvent, at _: Instant) -> [LinkEffect] {
            thread.handle { $0.step(event, at: now()) }
        }
        func receive(_ frame: RawSpan, on link: LinkID, at _: Instant) -> [LinkEffect] {
            thread.handle { $0.receive(frame, on: link, at: now()) }
        }
    }

    private let lock: Mutex<Void> = Mutex(())
    private let session: Session
    private let deferred: DeferredActions = DeferredActions()
    private let afterEvent: (Session, DeferredActions) -> Void
    private let close: (Session) -> Void
    private let wakeup: Wakeup
    private let shouldClose: Atomic<Bool> = Atomic(false)
    private let end: Promise<Void> = Promise()

    /// Both closures run under the lock.
    init(
        _ name: String, _ session: Session, tls: TLSContext?, reporter: SessionReporter,
        close: @escaping (Session) -> Void,
        afterEvent: @escaping (Session, DeferredActions) -> Void = { _, _ in }
    ) throws {
        (self.session, self.close, self.afterEvent, wakeup) = (session, close, afterEvent, try .make())
        startThread(name) { self.run(tls: tls, reporter) }.whenComplete { [end] in end.succeed(()) }
    }

    /// The session sees a change only after `wake`.
    @inline(__always)
    func withLock<Value: Sendable>(_ body: (Session, DeferredActions) throws -> Value) throws -> Value {
        var actions: [@Sendable () -> Void]?
        defer { if let actions { for action in actions { action() } } }
        return try lock.withLock { _ in
            defer { if !deferred.actions.isEmpty { actions = exchange(&deferred.actions, with: []) } }
            do { return try body(session, deferred) } catch { throw NeedletailError(error) }
        }
    }

    func read<Value: Sendable>(_ body: (Session) -> Value) -> Value {
        try! withLock { session, _ in body(session) }
    }

    func wake() { wakeup.signal() }

    func update(_ body: (Session, DeferredActions) -> Void) {
        read { body($0, deferred) }
        wake()
    }

    /// Starts an operation that ends with a completion.
    func start<Value>(_ body: (Session, @escaping Completion<Value>) -> Void) -> Promise<Value> {
        let promise = Promise<Value>()
        update { body($0, $1.completion(of: promise)) }
        return promise
    }

    /// Takes no lock, so a `deinit` may call it.
    func abandon() {
        shouldClose.store(true, ordering: .sequentiallyConsistent)
        wake()
    }

    func closeAndWait() async {
        update { session, _ in close(session) }
        try? await end.valueIgnoringCancellation()
    }

    private func handle(_ event: (Session) -> [LinkEffect]) -> [LinkEffect] {
        read { session in
            defer { afterEvent(session, deferred) }
            return event(session)
        }
    }

    private func run(tls: TLSContext?, _ reporter: SessionReporter) {
        let driver = SocketDriver(Machine(thread: self), tls: tls, wakeup: wakeup)
        while true {
            if driver.turn(until: .distantFuture, clearing: wakeup) {
                if shouldClose.load(ordering: .sequentiallyConsistent) { read(close) }
                driver.with(0) { _, _ in }
            }
            let (warnings, counts, isClosed) = read { session in
                if let reason = driver.handshakeFailure.take() { session.didFailHandshake(reason) }
                return (session.reports.takeWarnings(), session.reports.takeCounts(), session.isClosed)
            }
            reporter.report(warnings, counts)
            if isClosed { return }
        }
    }
}
