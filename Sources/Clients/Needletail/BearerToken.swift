import Logging
import Synchronization

/// An OAuth token from the application's provider.
public struct BearerToken: Sendable {
    /// A closure, so that printing shows no secret.
    fileprivate let value: @Sendable () -> String
    fileprivate let lifetime: Duration

    /// Creates a token that is valid for `expiresIn` from now.
    public init(_ value: String, expiresIn: Duration) { (self.value, lifetime) = ({ value }, expiresIn) }
}

/// Fetches tokens ahead of time, because a login runs on a client's thread and cannot wait.
final class TokenRefresher: Sendable {
    private static let intervals: ClosedRange<Duration> = .milliseconds(100) ... .seconds(3600)
    private static let backoffMax: Duration = .seconds(10)
    private static let timeout: Duration = .seconds(30)

    private let provider: @Sendable () async throws -> BearerToken
    private let state: Mutex<(token: BearerToken?, task: Task<Void, any Error>?)> = Mutex((nil, nil))

    init(_ provider: @escaping @Sendable () async throws -> BearerToken) { self.provider = provider }

    deinit { state.withLock { $0.task }?.cancel() }

    var current: String? { state.withLock { $0.token }?.value() }

    /// Leaves a call behind that ignores its cancellation.
    private static func call(_ provider: @escaping @Sendable () async throws -> BearerToken) async throws
        -> BearerToken
    {
        struct TimedOut: Error {}
        let (result, end) = (Promise<Result<BearerToken, any Error>>(), Promise<Void>())
        let task = Task {
            do { result.succeed(.success(try await provider())) } catch { result.succeed(.failure(error)) }
            end.succeed(())
        }
        defer { task.cancel() }
        try await end.value(by: .now + timeout)
        result.succeed(.failure(TimedOut()))
        return try await result.value().get()
    }

    func start(_ logger: Logger) {
        let refresh: @Sendable () async throws -> Void = { [weak self, provider] in
            var backoff = Self.intervals.lowerBound
            while true {
                var pause = backoff
                do {
                    let token = try await Self.call(provider)
                    self?.state.withLock { $0.token = token }
                    (pause, backoff) = (token.lifetime / 2, Self.intervals.lowerBound)
                } catch {
                    try Task.checkCancellation()
                    // The error's text could quote a secret.
                    logger.warning(
                        "The token provider has failed; retrying.", metadata: ["error": "\(type(of: error))"])
                    backoff = min(backoff * 2, Self.backoffMax)
                }
                try await Task.sleep(
                    for: min(max(pause, Self.intervals.lowerBound), Self.intervals.upperBound))
            }
        }
        state.withLock { $0.task = $0.task ?? Task(operation: refresh) }
    }
}
