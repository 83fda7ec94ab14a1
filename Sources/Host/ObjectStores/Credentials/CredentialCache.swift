import Glibc
import HTTPClients
import Platform
import Ports
import Vocabulary

/// Loads credentials on a thread of its own. Requests wait only if there are no valid ones.
final class CredentialCache: Sendable {
    private struct State {
        var latest: Result<Credentials, ObjectError>?
        var refreshAt: Instant = Instant(nanoseconds: .min)
        var invalidatesAfter: Instant = Instant(nanoseconds: .min)
        var isLoading: Bool = false

        var valid: Credentials? {
            if case .success(let credentials) = latest, time(nil) < credentials.expiry ?? .max {
                credentials
            } else {
                nil
            }
        }
    }

    /// The least time between loads that failures cause.
    private static let retryMs: Int64 = 1000
    /// Keys in files have no expiry, but can be rotated.
    private static let rereadMs: Int64 = 300_000

    private let load: @Sendable () throws(ObjectError) -> Credentials
    private let state: Monitor<State> = Monitor(State())

    init(load: @escaping @Sendable () throws(ObjectError) -> Credentials) { self.load = load }

    func current(_ deadline: Deadline) throws(ObjectError) -> Credentials {
        let result = deadline.wait(on: state) { state -> Result<Credentials, ObjectError>? in
            if !state.isLoading, state.latest == nil || state.refreshAt <= SystemClock.instant() {
                state.isLoading = true
                HostThread.startWithoutSignals("store-auth") { [self] in refresh() }
            }
            return state.valid.map { .success($0) } ?? (state.isLoading ? nil : state.latest)
        }
        guard let result else { throw ObjectError(.unavailable, "timed out waiting for AWS credentials") }
        return try result.get()
    }

    func invalidate(_ rejected: Credentials) {
        let now = SystemClock.instant()
        state.withLock { state in
            guard state.latest == .success(rejected), state.invalidatesAfter <= now else { return }
            (state.latest, state.invalidatesAfter) = (nil, now.adding(milliseconds: Self.retryMs))
        }
    }

    private func refresh() {
        let result = Result(catching: load)
        state.withLock { state in
            var waitMs = Self.retryMs
            if case .success(let credentials) = result {
                state.latest = result
                // Half of the remaining lifetime.
                waitMs =
                    credentials.expiry.map { max(waitMs, Int64(min($0 - time(nil), 86_400)) * 500) }
                    ?? Self.rereadMs
            } else if state.valid == nil {
                state.latest = result
            }
            (state.isLoading, state.refreshAt) = (false, SystemClock.instant().adding(milliseconds: waitMs))
        }
        state.wakeAll()
    }
}
