import Glibc

/// Why a line of the input is not a record.
package struct LineProblem: Error {
    package let message: String

    /// No later line can be a record either.
    let isFatal: Bool

    package init(_ message: String, isFatal: Bool = false) { (self.message, self.isFatal) = (message, isFatal) }
}

/// Splits standard input into numbered lines.
package struct LineReader {
    /// Keeps byte order marks and carriage returns.
    private let isRaw: Bool
    private var bytes: [UInt8] = []
    private var start = 0
    /// No record ends between `start` and here.
    private var searched = 0
    /// The lines of the current record that have ended, and their bytes.
    private var continued: (count: Int, bytes: Int) = (0, 0)
    private var nextNumber: Int = 1
    private var isSkippingLongLine = false
    private(set) var isAtEnd = false
    /// Where the last record began, starting at 1.
    private(set) var number = 0
    /// Why the input ended early.
    package private(set) var failure: String?

    /// Above the default request limit of any broker, and low enough that input without line feeds cannot exhaust memory.
    static let lineBytesMax = 256 << 20
    private static let readBytes = 64 * 1024
    private static let (lineFeed, carriageReturn) = (UInt8(ascii: "\n"), UInt8(ascii: "\r"))

    package init(isRaw: Bool) { self.isRaw = isRaw }

    /// Reads what is there, at most 64 KiB.
    /// - Parameter isInterrupted: the writer may have been killed within a line, which is then no record.
    mutating func fill(isInterrupted: Bool = false) {
        if searched - start > Self.lineBytesMax { (start, isSkippingLongLine, continued.bytes) = (searched, true, 0) }
        bytes.removeFirst(start)
        (start, searched) = (0, searched - start)
        let kept = bytes.count
        bytes.append(contentsOf: repeatElement(0, count: Self.readBytes))
        let count = bytes.withUnsafeMutableBytes { read(0, $0.baseAddress! + kept, Self.readBytes) }
        let error = count < 0 ? errno : 0
        bytes.removeLast(Self.readBytes - max(0, count))
        if count == 0 { isAtEnd = true }
        if isAtEnd, isInterrupted, case let end = bytes.lastIndex(of: Self.lineFeed).map({ $0 + 1 }) ?? 0, end < bytes.count {
            complain("warning: interrupted within the last line, which was not sent")
            bytes.removeLast(bytes.count - end)
            searched = min(searched, end)
        }
        if ![0, EINTR, EAGAIN].contains(error) { stop("cannot read standard input: \(describe(error))") }
        if number == 0, !isRaw, !isSkippingLongLine { checkEncoding() }
    }

    /// The next complete line without its line ending. At the end of the input, the last line needs none.
    /// - Parameter parser: may join several lines.
    mutating func next(for parser: any RecordParser) throws(LineProblem) -> ArraySlice<UInt8>? {
        var lineFeed = bytes[searched...].firstIndex(of: Self.lineFeed)
        while let end = lineFeed, parser.continues(after: bytes[(start + continued.bytes)...end]) {
            continued = (continued.count + 1, end + 1 - start)
            lineFeed = bytes[(end + 1)...].firstIndex(of: Self.lineFeed)
        }
        searched = lineFeed.map { $0 + 1 } ?? bytes.count
        guard lineFeed != nil || isAtEnd && (start < bytes.count || isSkippingLongLine) else { return nil }
        var line = bytes[start..<(lineFeed ?? bytes.count)]
        start = searched
        number = nextNumber
        nextNumber += 1 + exchange(&continued, with: (0, 0)).count
        if isSkippingLongLine || line.count > Self.lineBytesMax {
            isSkippingLongLine = false
            throw LineProblem("the line is longer than \(Self.lineBytesMax >> 20) MiB; split it into several records")
        }
        if isRaw { return line }
        if number == 1 { line = line.withoutByteOrderMark }
        if lineFeed != nil, line.last == Self.carriageReturn { line.removeLast() }
        return lineFeed == nil && line.isEmpty ? nil : line
    }

    /// Such input would silently become wrong records.
    private mutating func checkEncoding() {
        if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
            stop("line 1: the input is UTF-16; convert it with 'iconv -f UTF-16 -t UTF-8', or pass --raw to send the bytes as they are")
        } else if isAtEnd, !bytes.contains(Self.lineFeed), bytes.contains(Self.carriageReturn) {
            complain("warning: line 1: the input has carriage returns but no line feed, so it is one record")
        }
    }

    /// Drops the incomplete line.
    mutating func stop(_ reason: String) {
        continued = (0, 0)
        (bytes, start, searched, isSkippingLongLine) = ([], 0, 0, false)
        (isAtEnd, failure) = (true, reason)
    }
}

extension ArraySlice<UInt8> {
    var withoutByteOrderMark: Self { starts(with: [0xEF, 0xBB, 0xBF]) ? dropFirst(3) : self }
}
