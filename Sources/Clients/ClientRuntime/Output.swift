import Glibc
package import JSONValues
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

    package init() {}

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
        if bytes.count >= 64 * 1024 { flush() }
    }

    package mutating func flush() {
        if !bytes.isEmpty, !isClosed, !writeAll(1, bytes) {
            isClosed = true
            if errno != EPIPE { problem = String(cString: strerror(errno)) }
        }
        bytes.removeAll(keepingCapacity: true)
    }
}
