import CLinux
import Glibc
import Vocabulary

/// A turn's small sends and journal writes, which the loop's next wait submits in the same system call.
///
/// A send is copied, and its connection treats it as complete. After a short send, the remaining bytes return to the
/// connection, which sends them first.
final class SubmissionBatch {
    /// A larger send or write is worth its own call.
    static let operationBytesMax: Int = 8 << 10
    /// How long a busy turn may hold the batch back.
    private static let delayMaxNanoseconds: Int64 = 100_000

    private let ring: OpaquePointer
    private let buffer: UnsafeMutableRawBufferPointer = .allocate(
        byteCount: Int(NT_RING_SENDS) * operationBytesMax, alignment: 64)
    private var sends: [(connection: SocketConnection, bytes: Range<Int>)] = []
    private var usedBytes: Int = 0
    private var stalled: [SocketConnection] = []
    private(set) var due: Instant = .distantFuture

    /// Nil if the kernel cannot wait for epoll through the ring.
    init?(ring: OpaquePointer) {
        self.ring = ring
        guard nt_ring_begin_polling(ring) != 0 else { return nil }
    }

    deinit { buffer.deallocate() }

    var hasStalled: Bool { !stalled.isEmpty }

    /// The connections whose sockets did not take all, since the last call.
    func takeStalled() -> [SocketConnection] { exchange(&stalled, with: []) }

    /// The connection must have nothing in the batch, and the pieces at most `operationBytesMax`.
    func add(_ pieces: UnsafeMutablePointer<iovec>, count: Int, of connection: SocketConnection, now: Instant)
    {
        if sends.count == NT_RING_SENDS { submit() }
        let (base, start) = (buffer.baseAddress!, usedBytes)
        for index in 0..<count {
            memcpy(base + usedBytes, pieces[index].iov_base, pieces[index].iov_len)
            usedBytes += pieces[index].iov_len
        }
        nt_ring_send(ring, connection.descriptor, base + start, usedBytes - start, Int32(sends.count))
        sends.append((connection, start..<usedBytes))
        connection.sending.isBatched = true
        queued(byteCount: 0, at: now)
    }

    func queued(byteCount: Int, at now: Instant) {
        due = min(due, Instant(nanoseconds: now.nanoseconds + Self.delayMaxNanoseconds))
        if byteCount > Self.operationBytesMax { submit() }
    }

    func submit() {
        nt_ring_submit(ring)
        submitted()
    }

    /// Submits, and waits. `events` must have room for 255.
    func poll(_ epoll: Int32, for events: inout [nt_event], timeout: Int32) -> Int32 {
        defer { submitted() }
        return max(0, nt_ring_poll(ring, epoll, &events, hasStalled ? 0 : timeout))
    }

    private func submitted() {
        (due, usedBytes) = (.distantFuture, 0)
        while let (connection, bytes) = sends.popLast() {
            connection.sending.isBatched = false
            let sent = Int(nt_ring_sent(ring, Int32(sends.count)))
            guard sent < bytes.count else { continue }
            connection.sending.unsent = Array(buffer[bytes.dropFirst(sent)])
            stalled.append(connection)
        }
    }
}
