import Glibc

/// A `log.ZXID` file. A record is an Adler-32 in 8 bytes, a length, the transaction and `B`. Zeros follow the last one.
struct TransactionLog {
    enum Entry {
        case transaction(LoggedTransaction)
        /// An incomplete last record, which this server never acknowledged.
        case torn(at: Int)
        /// `nextZxid` is that of the next valid record.
        case corrupt(at: Int, nextZxid: Int64?)
    }

    private let bytes: [UInt8]
    /// Where the trailing zeros start.
    private let end: Int
    private var position: Int = 16

    init(_ bytes: [UInt8]) throws {
        self.bytes = bytes
        let zeros = [UInt8](repeating: 0, count: 4096)
        var end = bytes.count
        bytes.withUnsafeBytes { raw in
            while end >= zeros.count, memcmp(raw.baseAddress! + end - zeros.count, zeros, zeros.count) == 0 {
                end -= zeros.count
            }
        }
        while end > 0, bytes[end - 1] == 0 { end -= 1 }
        self.end = end
        // A crash can leave a new file without its header.
        var input = JuteReader(bytes[...])
        if end > position { try input.fileHeader(magic: "ZKLG") }
    }

    mutating func next() throws -> Entry? {
        guard position < end else { return nil }
        let start = position
        let first = record(at: start)
        if let first, first.isValid {
            position = first.body.endIndex + 1
            return .transaction(try LoggedTransaction(first.body))
        }
        for candidate in start + 1..<end {
            guard let later = record(at: candidate), later.isValid else { continue }
            position = candidate
            return .corrupt(at: start, nextZxid: try LoggedTransaction(later.body).zxid)
        }
        position = end
        return isUnfinished(at: start) ? .torn(at: start) : .corrupt(at: start, nextZxid: nil)
    }

    /// Whether the written bytes end before the record does.
    private func isUnfinished(at start: Int) -> Bool {
        var input = JuteReader(bytes[start..<end])
        guard let checksum = try? input.int64(), let length = try? input.int32() else { return true }
        return checksum >> 32 == 0 && length >= input.rest.count
    }

    private func record(at start: Int) -> (body: ArraySlice<UInt8>, isValid: Bool)? {
        var input = JuteReader(bytes[start..<end])
        guard let checksum = try? input.int64(), checksum >> 32 == 0, let body = try? input.buffer(),
            body.count >= 32, input.rest.first == UInt8(ascii: "B")
        else { return nil }
        return (body, body.adlerChecksum == checksum)
    }
}
