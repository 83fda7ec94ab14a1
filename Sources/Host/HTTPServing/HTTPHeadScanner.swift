/// Finds the end of a request head and checks its syntax (RFC 9112, sections 2 to 5).
///
/// evhttp truncates a line at NUL and accepts bare LF, folded lines and spaces in field names. A proxy could frame
/// such a request differently, and most of it is no longer visible after parsing.
package struct HTTPHeadScanner {
    static let apiPrefix = "/api/"
    private static let fieldsMax = 256
    private static let tokenSymbols = Array("!#$%&'*+-.^_`|~".utf8)

    /// Limited by evhttp, which rejects an oversized head.
    private var line: [UInt8] = []
    private var lineCount = 0
    private(set) var isMalformed = false
    package private(set) var isComplete = false
    /// Without the empty lines before the request line.
    package private(set) var byteCount = 0
    package private(set) var method = ""
    /// Known as soon as the target has begun, even if the request line never ends.
    package private(set) var isForAPI = false
    package private(set) var path = ""
    package private(set) var fields: [(name: String, value: String)] = []
    /// `Int.max` if it overflows.
    private(set) var contentLength: Int?

    package init(isForAPI: Bool = false) { self.isForAPI = isForAPI }

    package var isValid: Bool { isComplete && !isMalformed }
    var fieldCount: Int { max(0, lineCount - 1) }

    /// Consumes bytes up to the end of the head, or up to the first error.
    /// - Returns: how many of them belong to empty lines before the request line, which a server should ignore.
    package mutating func scan(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Int {
        var skipped = 0
        for byte in bytes {
            if lineCount == 0, line.isEmpty, byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n") {
                skipped += 1
            } else if byte == UInt8(ascii: "\n") {
                byteCount += 1
                endLine()
            } else {
                byteCount += 1
                // Checked at once, because a TLS handshake may never contain a line feed.
                isMalformed = Self.isControl(byte) && byte != UInt8(ascii: "\r")
                line.append(byte)
                if lineCount == 0, line.count <= 32 { readStartOfRequestLine() }
            }
            if isMalformed { isComplete = true }
            if isComplete { break }
        }
        return skipped
    }

    private mutating func endLine() {
        if line.last == UInt8(ascii: "\r") { line.removeLast() } else { isMalformed = true }
        isComplete = line.isEmpty
        if isComplete { return }
        if line.contains(UInt8(ascii: "\r")) || !(lineCount == 0 ? isRequestLine : isFieldLine) {
            isMalformed = true
        }
        if !isMalformed { keepLine() }
        readContentLength()
        lineCount += 1
        line.removeAll(keepingCapacity: true)
    }

    private mutating func keepLine() {
        if lineCount == 0 {
            let target = line.split(separator: UInt8(ascii: " "))[1]
            path = String(decoding: target.prefix { $0 != UInt8(ascii: "?") }, as: UTF8.self)
        } else if let colon = line.firstIndex(of: UInt8(ascii: ":")) {
            let value = line[(colon + 1)...].reversed().drop { $0 <= 0x20 }.reversed()
            fields.append(
                (String(decoding: line[..<colon], as: UTF8.self), String(decoding: value, as: UTF8.self)))
        }
    }

    private mutating func readStartOfRequestLine() {
        guard let space = line.firstIndex(of: UInt8(ascii: " ")) else { return }
        method = String(decoding: line[..<space], as: UTF8.self)
        isForAPI = isForAPI || line[(space + 1)...].starts(with: Self.apiPrefix.utf8)
    }

    private mutating func readContentLength() {
        let name = "content-length:".utf8
        guard line.prefix(name.count).map({ $0 | 0x20 }).elementsEqual(name) else { return }
        let digits = line.dropFirst(name.count).filter { $0 != UInt8(ascii: " ") && $0 != UInt8(ascii: "\t") }
        guard !digits.isEmpty, digits.allSatisfy((UInt8(ascii: "0")...UInt8(ascii: "9")).contains) else {
            return
        }
        contentLength = Int(String(decoding: digits, as: UTF8.self)) ?? .max
    }

    private var isRequestLine: Bool {
        let words = line.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        guard words.count == 3, Self.isToken(words[0]), !words[1].isEmpty else { return false }
        guard words[1].allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else { return false }
        return words[2].elementsEqual("HTTP/1.1".utf8) || words[2].elementsEqual("HTTP/1.0".utf8)
    }

    private var isFieldLine: Bool {
        guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { return false }
        return fieldCount < Self.fieldsMax && Self.isToken(line[..<colon])
    }

    private static func isControl(_ byte: UInt8) -> Bool {
        byte < 0x20 ? byte != UInt8(ascii: "\t") : byte == 0x7f
    }

    private static func isToken(_ bytes: ArraySlice<UInt8>) -> Bool {
        for byte in bytes {
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9": break
            default: if !tokenSymbols.contains(byte) { return false }
            }
        }
        return !bytes.isEmpty
    }
}
