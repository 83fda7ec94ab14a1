import SystemCalls
package import Vocabulary

/// State behind a lock, with threads that wait for it to change: what the host's pools are made of. Not for
/// data loops, which never wait here.
package final class Monitor<State>: @unchecked Sendable {  // `state` is touched only under `mutex`.
    private var state: State
    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    private let changed: UnsafeMutablePointer<pthread_cond_t>

    package init(_ state: sending State) {
        self.state = state
        mutex = .allocate(capacity: 1)
        changed = .allocate(capacity: 1)
        pthread_mutex_init(mutex, nil)
        pthread_cond_init(changed, nil)
    }

    deinit {
        pthread_cond_destroy(changed)
        pthread_mutex_destroy(mutex)
        changed.deallocate()
        mutex.deallocate()
    }

    package func withLock<Result>(_ body: (inout State) -> Result) -> Result {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        return body(&state)
    }

    /// Waits until `body` gives something.
    package func wait<Result>(_ body: (inout State) -> Result?) -> Result {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while true {
            if let result = body(&state) { return result }
            pthread_cond_wait(changed, mutex)
        }
    }

    /// Waits until `body` gives something, or until then.
    package func wait<Result>(by deadline: Instant, _ body: (inout State) -> Result?) -> Result? {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while true {
            if let result = body(&state) { return result }
            if nt_wait_by(changed, mutex, deadline.nanoseconds) != 0 { return body(&state) }
        }
    }

    /// Calls `body` after each wake-up, and at the latest at the time that it returned, until it returns nil.
    func poll(_ body: (inout State) -> Instant?) {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while let due = body(&state) {
            _ = due == .distantFuture ? pthread_cond_wait(changed, mutex) : nt_wait_by(changed, mutex, due.nanoseconds)
        }
    }

    package func wakeOne() { pthread_cond_signal(changed) }
    package func wakeAll() { pthread_cond_broadcast(changed) }
}
