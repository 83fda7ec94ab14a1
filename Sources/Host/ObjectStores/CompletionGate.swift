import Glibc
import Platform

/// Runs completions concurrently until it is closed.
final class CompletionGate: Sendable {
    private let state: Monitor<(isClosed: Bool, inside: Set<pthread_t>)> = Monitor((false, []))

    func run(_ completion: () -> Void) {
        guard state.withLock({ !$0.isClosed && $0.inside.insert(pthread_self()).inserted }) else { return }
        completion()
        leave()
    }

    /// Waits for the completions that are running on other threads.
    func close() {
        state.withLock { $0.isClosed = true }
        leave()
        _ = state.wait { $0.inside.isEmpty ? true : nil }
    }

    private func leave() {
        state.withLock { _ = $0.inside.remove(pthread_self()) }
        state.wakeAll()
    }
}
