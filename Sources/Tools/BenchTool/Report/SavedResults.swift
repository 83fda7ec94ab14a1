import CJansson
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues

/// Reads the files that `--json` writes.
enum SavedResults {
    struct Problem: Error {
        let message: String

        init(_ cause: String, remedy: String = "pass a file that 'needletail bench' wrote with --json") {
            message = "\(cause); \(remedy)"
        }
    }

    private static let maximumBytes = 256 << 20

    /// A file holds one result, several in a row (`--json - >> FILE`), or an array of them.
    /// - Parameter path: a file, or - for standard input.
    static func read(_ path: String) throws(Problem) -> [JSON] {
        let results = try documents(in: utf8(contents(of: path))).flatMap { $0.array ?? [$0] }
        if results.isEmpty { throw Problem("the file has no results") }
        for (index, result) in results.enumerated() {
            try ResultCheck(result, place: results.count > 1 ? "result \(index + 1): " : "").check()
        }
        return results
    }

    private static func contents(of path: String) throws(Problem) -> [UInt8] {
        func unreadable() -> Problem { Problem("cannot read the file: \(describe(errno))") }
        let descriptor = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw unreadable() }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 256 << 10)
        while bytes.count <= maximumBytes {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0 { throw unreadable() }
            if count == 0 { return bytes }
            bytes += chunk[..<count]
        }
        throw Problem("the file is larger than \(maximumBytes >> 20) MiB")
    }

    /// Windows PowerShell saves redirected output as UTF-16.
    private static func utf8(_ bytes: [UInt8]) throws(Problem) -> [UInt8] {
        let isLittleEndian = bytes.starts(with: [0xFF, 0xFE])
        guard isLittleEndian || bytes.starts(with: [0xFE, 0xFF]) else { return bytes }
        let units: [UInt16] = stride(from: 2, to: bytes.count - 1, by: 2).map {
            let unit = UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1])
            return isLittleEndian ? unit.byteSwapped : unit
        }
        guard let text = String(validating: units, as: UTF16.self) else {
            throw Problem("invalid UTF-16", remedy: "save the file as UTF-8")
        }
        return Array(text.utf8)
    }

    private static func documents(in bytes: [UInt8]) throws(Problem) -> [JSON] {
        let blanks = Array(" \t\r\n".utf8)
        var documents: [JSON] = []
        var rest = bytes[...]
        while true {
            rest = rest.drop(while: blanks.contains)
            if rest.isEmpty { return documents }
            if rest.starts(with: [0xEF, 0xBB, 0xBF]) {
                rest = rest.dropFirst(3)
                continue
            }
            // `JSON` reports neither where a document ends nor what is wrong with it.
            var error = json_error_t()
            let flags = Int(JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL | JSON_DISABLE_EOF_CHECK)
            let node = rest.withUnsafeBytes {
                json_loadb($0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count, flags, &error)
            }
            guard let node else {
                let line = bytes[..<rest.startIndex].count { $0 == UInt8(ascii: "\n") } + Int(error.line)
                let reason = withUnsafeBytes(of: error.text) {
                    String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
                }
                let cause = "invalid JSON at line \(line): \(reason)"
                throw json_error_code(&error) == json_error_invalid_utf8
                    ? Problem(cause, remedy: "save the file as UTF-8") : Problem(cause)
            }
            json_decref(node)
            guard let document = JSON(parsing: Array(rest.prefix(Int(error.position)))) else {
                throw Problem("the JSON is nested too deeply")
            }
            documents.append(document)
            rest = rest.dropFirst(Int(error.position))
        }
    }
}
