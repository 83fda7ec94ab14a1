import Synchronization

/// A result that a client's thread passes to tasks. The first completion counts.
final class Promise<Value: Sendable>: Sendable {
    private struct State {
        var result: Result<Value, any Error>?
        var waiters: [@Sendable (Result<Value, any Error>) -> Void] = []
    }

    private let state: Mutex<State> = Mutex(State())

    var isComplete: Bool { state.withLock { $0.result != nil } }

    func succeed(_ value: Value) { complete(.success(value)) }

    func fail(_ error: any Error) {
        complete(.failure(error is CancellationError ? error : NeedletailError(error)))
    }

    func complete(with body: () throws -> Value) { do { succeed(try body()) } catch { fail(error) } }

    /// Cancelling the task completes the promise.
    func value() async throws -> Value {
        try await withTaskCancellationHandler {
            try await valueIgnoringCancellation()
        } onCancel: {
            fail(CancellationError())
        }
    }

    func valueIgnoringCancellation() async throws -> Value {
        try await withCheckedThrowingContinuation { waiter in observe { waiter.resume(with: $0) } }
    }

    /// `action` runs on the thread that completes the promise.
    func whenComplete(_ action: @escaping @Sendable () -> Void) { observe { _ in action() } }

    /// Another promise with the same result, whose cancellation leaves this one alone.
    func copy() -> Promise {
        let copy = Promise()
        observe { copy.complete($0) }
        return copy
    }

    private func observe(_ waiter: @escaping @Sendable (Result<Value, any Error>) -> Void) {
        let result = state.withLock { state in
            if state.result == nil { state.waiters.append(waiter) }
            return state.result
        }
        if let result { waiter(result) }
    }

    private func complete(_ result: Result<Value, any Error>) {
        let waiters = state.withLock { state in
            defer { state = State(result: state.result ?? result) }
            return state.waiters
        }
        for waiter in waiters { waiter(result) }
    }
}

extension Promise<Void> {
    /// Completes by itself at the deadline.
    func value(by deadline: ContinuousClock.Instant, orThrow error: (any Error)? = nil) async throws {
        let timer = Task {
            // A cancelled sleep keeps its memory until its time.
            while .now < deadline { try await Task.sleep(until: min(deadline, .now + .seconds(1))) }
            if let error { fail(error) } else { succeed(()) }
        }
        defer { timer.cancel() }
        try await value()
    }
}

/// Runs `body` until its lease is lost. The client's thread cancels it, because a watching task would need a free core.
func run<Value: Sendable>(until loss: Promise<Void>, _ body: @escaping @Sendable () async throws -> Value)
    async -> Result<Value, any Error>
{
    // The gate keeps the body from taking this thread's core before it can be cancelled.
    let gate = Promise<Void>()
    let task = Task {
        try await gate.value()
        try Task.checkCancellation()
        return try await body()
    }
    loss.whenComplete { task.cancel() }
    return await withTaskCancellationHandler {
        gate.succeed(())
        return await task.result
    } onCancel: {
        task.cancel()
    }
}
