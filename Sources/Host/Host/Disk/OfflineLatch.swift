import Ports
import Synchronization

/// Whether a disk is permanently offline, and why.
struct OfflineLatch: ~Copyable, Sendable {
    private let flag = Atomic(false)
    private let cause = Mutex<DiskError?>(nil)

    var isSet: Bool { flag.load(ordering: .relaxed) }

    func set() { flag.store(true, ordering: .releasing) }

    /// Sets the latch because of a failed sync, and returns its error.
    func fail(_ error: DiskError) -> DiskError {
        cause.withLock { $0 = $0 ?? error }
        set()
        return error
    }

    /// The error for a later call. It quotes the cause, because it may be the first to be logged.
    func error(_ operation: String, _ path: String) -> DiskError {
        DiskError(.offline, operation, path, detail: cause.withLock { $0.map { "after \($0)" } } ?? "")
    }
}
