import Synchronization

/// A result that a client's thread passes to tasks. The first completion counts.
final class Promise<Value: Sendable>: Sendable {
    private struct State {
        var result: Result<Value, any Error>?
        var waiters: [CheckedContinuation<Value, any Error>] = []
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
        try await withCheckedThrowingContinuation { waiter in
            let result = state.withLock { state in
                if state.result == nil { state.waiters.append(waiter) }
                return state.result
            }
            if let result { waiter.resume(with: result) }
        }
    }

    private func complete(_ result: Result<Value, any Error>) {
        let waiters = state.withLock { state in
            defer { state = State(result: state.result ?? result) }
            return state.waiters
        }
        for waiter in waiters { waiter.resume(with: result) }
    }
}

extension Promise<Void> {
    /// Succeeds by itself at the deadline.
    func value(by deadline: ContinuousClock.Instant) async throws {
        let timer = Task {
            // A cancelled sleep keeps its memory until its time.
            while .now < deadline { try await Task.sleep(until: min(deadline, .now + .seconds(1))) }
            succeed(())
        }
        defer { timer.cancel() }
        try await value()
    }
}

/// Runs `body` in a child task, and cancels that when `signal` succeeds.
func run<Value: Sendable>(until signal: Promise<Void>, _ body: @escaping @Sendable () async throws -> Value)
    async -> (result: Result<Value, any Error>, wasSignalled: Bool)
{
    await withTaskGroup(of: Result<Value, any Error>?.self) { group in
        group.addTask { do { return .success(try await body()) } catch { return .failure(error) } }
        group.addTask {
            try? await signal.value()
            return nil
        }
        var result: Result<Value, any Error> = .failure(CancellationError())
        for await outcome in group {
            result = outcome ?? result
            group.cancelAll()
        }
        return (result, (try? await signal.value()) != nil)
    }
}
