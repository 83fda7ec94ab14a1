import Glibc
import SystemCalls

/// `produce --rejects`: keeps the lines that were not delivered, so that they can be corrected and sent again.
package final class RejectedLines {
    private let path: String
    private let descriptor: Int32
    /// By line number. A line is written when the outcomes of all earlier ones are known, which keeps their order.
    private var pending: [Int: (line: [UInt8], isRejected: Bool)] = [:]
    private var first: Int = 1
    package private(set) var failure: String?
    /// Written before the first line of a new file.
    private var header: [UInt8]?
    private var hasHeader: Bool = false

    package init(appendingTo path: String) throws(LineProblem) {
        (self.path, descriptor) = (path, open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600))
        if descriptor < 0 { throw LineProblem("cannot open \(path): \(describe(errno))") }
        var (own, input) = (stat(), stat())
        if fstat(descriptor, &own) == 0, fstat(0, &input) == 0, own.st_mode & S_IFMT == S_IFREG,
            (own.st_dev, own.st_ino) == (input.st_dev, input.st_ino)
        {
            throw LineProblem("\(path) is also the input; name another file with --rejects")
        }
    }

    deinit { close(descriptor) }

    func hold(_ line: ArraySlice<UInt8>, number: Int) { pending[number] = (Array(line), false) }

    func finish(_ number: Int, isRejected: Bool) {
        if isRejected { pending[number]?.isRejected = true } else { pending[number] = nil }
        while !pending.isEmpty, pending[first]?.isRejected != false {
            if let line = pending.removeValue(forKey: first)?.line, failure == nil,
                !writeAll(descriptor, (header.take() ?? []) + line + [UInt8(ascii: "\n")])
            {
                failure = "cannot write line \(first) to \(path): \(describe(errno))"
            }
            first += 1
        }
    }

    /// Rows under another header would be misread when the file is sent again.
    func begin(with line: [UInt8]) {
        guard !exchange(&hasHeader, with: true) else { return }
        let wanted: [UInt8] = line + [UInt8(ascii: "\n")]
        guard lseek(descriptor, 0, SEEK_END) > 0 else { return header = wanted }
        let file = fopen(path, "re")
        defer { if let file { fclose(file) } }
        if file.flatMap({ readBytes($0, wanted.count) }) != wanted {
            failure = "\(path) does not begin with the input's header; name another file with --rejects"
        }
    }

    func rejectRemaining() { for number in pending.keys.sorted() { finish(number, isRejected: true) } }
}
