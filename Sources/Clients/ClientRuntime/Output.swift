import Glibc
package import JSONValues
import Synchronization
import Vocabulary

/// Writes everything, whatever it takes.
/// - Returns: false when the reader is gone or the disk is full.
@discardableResult
package func writeAll(_ fd: Int32, _ bytes: [UInt8]) -> Bool {
    var at = 0
    while at < bytes.count {
        let count = bytes.withUnsafeBytes { write(fd, $0.baseAddress! + at, bytes.count - at) }
        if count > 0 {
            at += count
        } else if errno == EAGAIN {
            var poller = pollfd(fd: fd, events: Int16(POLLOUT), revents: 0)
            poll(&poller, 1, -1)
        } else if errno != EINTR {
            return false
        }
    }
    return true
}

/// Standard output, written in large pieces. A reader that went away (`| head`) ends the program quietly.
package struct Output {
    private var bytes: [UInt8] = []
    package private(set) var isClosed = false
    /// Why it is, where that is not the reader's wish.
    package private(set) var problem: String?
    private let isTerminal = isatty(STDOUT_FILENO) == 1

    private let waits: Bool
    private let descriptor: Int32
    private var writtenCount = 0
    /// What `writeWithoutWaiting` has written since the start.
    private var writtenTotal: Int = 0

    private static let lastProblem: Mutex<String?> = Mutex(nil)

    /// Why any `Output` could not write to standard output, so that no command can end as a success after that.
    package static var problem: String? { lastProblem.withLock { $0 } }

    /// - Parameter waits: false leaves all writing to `writeWithoutWaiting`, for a command that keeps a session alive.
    package init(waits: Bool = true, to descriptor: Int32 = STDOUT_FILENO) {
        self.waits = waits
        self.descriptor = waits ? descriptor : Self.nonblocking[descriptor] ?? descriptor
    }

    /// A terminal that is ready may have room for only a few bytes. O_NONBLOCK on the inherited descriptor would also
    /// affect the shell, so the terminal is opened again.
    private static let nonblocking: [Int32: Int32] = [STDOUT_FILENO, STDERR_FILENO].reduce(into: [:]) {
        opened, descriptor in
        let own: Int32 =
            isatty(descriptor) == 1
            ? open("/proc/self/fd/\(descriptor)", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC) : -1
        if own >= 0 { opened[descriptor] = own }
    }

    /// Enlarges a pipe for the pending bytes, if the system allows that.
    package func makeRoom() {
        let size: Int32 = fcntl(descriptor, Self.getPipeSize)
        guard size > 0,
            fcntl(descriptor, Self.setPipeSize, Int32(clamping: 2 * Int(size) + 2 * pendingCount)) < 0
        else { return }
        // The usual limit for unprivileged users.
        _ = fcntl(descriptor, Self.setPipeSize, max(size, 1 << 20))
    }

    package var pendingCount: Int { bytes.count - writtenCount }

    /// The number of bytes that were appended since the start.
    var position: Int { writtenTotal + pendingCount }

    /// Node.js and ksh use socket pairs as pipes.
    var isPipe: Bool { fileType == S_IFIFO || fileType == S_IFSOCK }

    private var fileType: mode_t {
        var status: stat = stat()
        return fstat(descriptor, &status) == 0 ? status.st_mode & S_IFMT : 0
    }

    /// The `position` up to which the reader of a pipe has taken the output, at least. Notices if the reader is gone.
    mutating func takenPosition() -> Int {
        let isSocket: Bool = fileType == S_IFSOCK
        var queued: Int32 = 0
        let isKnown: Bool = ioctl(descriptor, UInt(isSocket ? TIOCOUTQ : FIONREAD), &queued) == 0
        var poller: pollfd = pollfd(fd: descriptor, events: 0, revents: 0)
        if poll(&poller, 1, 0) > 0 { isClosed = true }
        // Closing a socket empties its queue.
        if !isKnown || isSocket && isClosed { return 0 }
        // Bytes of other writers, and a socket's overhead, only make the result lower.
        return writtenTotal - Int(queued)
    }

    /// How many bytes a write can pass without blocking, up to 256 KiB.
    package var room: Int {
        var (status, poller) = (stat(), pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0))
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT != S_IFREG else {
            return Self.roomMax
        }
        guard poll(&poller, 1, 0) > 0 else { return 0 }
        var queued: Int32 = 0
        guard status.st_mode & S_IFMT == S_IFIFO, ioctl(descriptor, UInt(FIONREAD), &queued) == 0 else {
            return Int(PIPE_BUF)
        }
        // A pipe holds whole pages, which may be half empty.
        let size = Int(fcntl(descriptor, Self.getPipeSize))
        return min(
            Self.roomMax, max(Int(PIPE_BUF), queued == 0 ? size : size - 2 * (Int(queued) + Int(PIPE_BUF))))
    }

    private static let roomMax = 256 << 10
    /// F_GETPIPE_SZ and F_SETPIPE_SZ, which Glibc does not export.
    private static let getPipeSize: Int32 = 1032
    private static let setPipeSize: Int32 = 1031

    /// - Returns: whether it has written anything.
    @discardableResult
    package mutating func writeWithoutWaiting() -> Bool {
        let before = pendingCount
        while pendingCount > 0, !isClosed, case let limit = min(room, pendingCount), limit > 0 {
            let count = bytes.withUnsafeBytes { write(descriptor, $0.baseAddress! + writtenCount, limit) }
            if count > 0 {
                writtenCount += count
                writtenTotal += count
            } else if errno == EAGAIN {
                break
            } else if errno != EINTR {
                didFail()
            }
        }
        if pendingCount == 0 || isClosed {
            bytes.removeAll(keepingCapacity: true)
            writtenCount = 0
        }
        return pendingCount < before
    }

    private mutating func didFail() {
        isClosed = true
        if errno != EPIPE { problem = String(cString: strerror(errno)) }
        if let problem, descriptor == STDOUT_FILENO { Self.lastProblem.withLock { $0 = problem } }
    }

    package mutating func append(line: String) { append(line: TerminalLine(line)) }
    package mutating func append(line: JSON) { append(line: TerminalLine(line)) }

    package mutating func append(line: TerminalLine) {
        bytes.append(contentsOf: line.text.utf8)
        append(verbatim: CollectionOfOne(UInt8(ascii: "\n")))
    }

    /// Record or znode data: escaped on a terminal, byte for byte in a pipe or a file.
    package mutating func append(payload: some Collection<UInt8>) {
        if isTerminal {
            append(verbatim: Escape.terminalPayload(payload).utf8)
        } else {
            append(verbatim: payload)
        }
    }

    /// Only for numbers and for bytes that the user asked for, such as the text of a template.
    package mutating func append(verbatim more: some Sequence<UInt8>) {
        bytes.append(contentsOf: more)
        if waits, bytes.count >= 64 * 1024 { flush() }
    }

    package mutating func flush() {
        if !bytes.isEmpty, !isClosed, !writeAll(descriptor, Array(bytes[writtenCount...])) { didFail() }
        bytes.removeAll(keepingCapacity: true)
        writtenCount = 0
    }
}
