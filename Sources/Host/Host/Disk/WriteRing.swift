import CLinux
import Glibc
import Logging
import Partitions
import Platform
import Ports
import Synchronization
import Vocabulary

/// Durable writes that one loop has begun and that end by themselves: no thread waits for them, so none has to be woken twice.
/// (On a virtual disk a write of 16 KiB is acknowledged 40 µs sooner than through a thread, for less than half of the processor's time.)
final class WriteRing {
    private struct Write {
        let token: UInt64
        let request: SyncRequest
        let start: Instant
        var completionsLeft: Int32
        var hasFailed: Bool
    }

    /// If there is one, the loop waits through it and not for `descriptor`.
    let batch: SubmissionBatch?
    private static let writesMax: Int = 256
    private let ring: OpaquePointer
    /// A few per log directory, until `takeEnded`.
    private var writes: [Write] = []
    private var endedCount = 0
    private var lastToken: UInt64 = 0

    /// Nil where the kernel has no io_uring, or forbids it: the pool for syncs does it all then.
    init?(logger: Logger, batches: Bool) {
        guard let ring = nt_ring_create() else {
            Self.reportUnavailable(errno, to: logger)
            return nil
        }
        self.ring = ring
        batch = batches ? SubmissionBatch(ring: ring) : nil
    }

    private static let hasReported = Atomic(false)

    /// Once per process, although every loop tries to create a ring.
    private static func reportUnavailable(_ code: Int32, to logger: Logger) {
        guard !hasReported.exchange(true, ordering: .relaxed) else { return }
        let reason =
            switch code {
            case EPERM, EACCES: "denied by a seccomp filter, a security module or the sysctl kernel.io_uring_disabled"
            case ENOSYS: "not built into the kernel, or hidden by a seccomp filter"
            case EOPNOTSUPP, EINVAL: "needs Linux 5.17 or newer"
            case ENOMEM: "out of memory, or over the locked-memory limit (ulimit -l)"
            default: String(cString: strerror(code))
            }
        logger.notice(
            "io_uring is unavailable; journal writes use a thread pool instead.",
            metadata: ["reason": "\(reason)", "errno": "\(code)"])
    }

    deinit { nt_ring_destroy(ring) }

    /// Readable when a write has ended.
    var descriptor: Int32 { nt_ring_descriptor(ring) }
    var isIdle: Bool { writes.isEmpty }

    /// - Returns: false when the file system cannot write past the page cache, or the kernel does not want to.
    func begin(_ request: SyncRequest) -> Bool {
        guard writes.count < Self.writesMax, let write = request.write, let disk = request.disk as? PosixDisk,
            let descriptor = disk.directDescriptor(of: write.file)
        else { return false }
        lastToken += 1
        let taken = nt_ring_write(ring, descriptor, write.bytes.baseAddress, write.bytes.count, write.position, lastToken)
        guard taken > 0 else { return false }
        let start: Instant = SystemClock.instant()
        batch?.queued(byteCount: write.bytes.count, at: start)
        // Without its fdatasync, the write is repeated by a thread once the kernel is done with the bytes.
        writes.append(Write(token: lastToken, request: request, start: start, completionsLeft: taken, hasFailed: taken < 2))
        request.owner.begins()
        return true
    }

    /// Calls `body` for each write that has ended; `isDone` is false when it has to be done in another way.
    func takeEnded(_ body: (_ request: SyncRequest, _ isDone: Bool) -> Void) {
        while collect(), let index = writes.indices.first(where: { writes[$0].completionsLeft == 0 }) {
            let write = writes.remove(at: index)
            endedCount -= 1
            write.request.owner.took(SystemClock.instant() - write.start)
            body(write.request, !write.hasFailed)
        }
    }

    /// Reads the kernel's completions, of which a write has two.
    /// - Returns: whether `takeEnded` has anything. The descriptor no longer says so.
    func collect() -> Bool {
        var token: UInt64 = 0
        var outcome: Int32 = 0
        while nt_ring_next(ring, &token, &outcome) != 0 {
            guard let index = writes.indices.first(where: { writes[$0].token == token }) else { continue }
            writes[index].completionsLeft -= 1
            if outcome < 0 { writes[index].hasFailed = true }
            if writes[index].completionsLeft == 0 { endedCount += 1 }
        }
        return endedCount > 0
    }

    func wait() { if !collect() { nt_ring_wait(ring) } }
}
