import Records
import Vocabulary

/// The bytes of a journal's file, all of it little-endian and in blocks of 4 KiB:
///
///     blocks 0 and 1   where the oldest write is that is still needed (`Tail`), twice; the higher serial number counts
///     then writes      a header, then entries: each a header, the topic's name, the batches; zeros up to the next block
///
/// A write is begun when the one `writesAtOnce` before it is on the disk, and nobody counts on it before all earlier ones are. Each names the journal by an id that nobody outside can know: so no record
/// that a client chose can pass for one.
enum JournalFormat {
    static let blockBytes = 4096
    static let firstWrite = Int64(2 * blockBytes)
    static let writeHeaderBytes = 48
    static let writesAtOnce = 4
    static let entryHeaderBytes = 64

    private static let tailMagic: UInt32 = 0x314A_4E54
    private static let writeMagic: UInt32 = 0x324A_4E54

    static func roundedUp(_ count: Int) -> Int { (count + blockBytes - 1) / blockBytes * blockBytes }

    static func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt32 { crc32c(bytes) }

    // MARK: - The tail

    struct Tail: Equatable {
        var id: UUID128
        var serial: UInt64
        /// The oldest write that is needed, and where it lies. It need not be there yet.
        var write: UInt64
        var position: Int64
    }

    static func put(_ tail: Tail, into out: UnsafeMutableRawBufferPointer) {
        out.put(tailMagic, at: 0)
        out.put(tail.id, at: 8)
        out.put(tail.serial, at: 24)
        out.put(tail.write, at: 32)
        out.put(UInt64(tail.position), at: 40)
        out.put(crc32c(UnsafeRawBufferPointer(rebasing: out[8..<48])), at: 4)
    }

    static func tail(in bytes: UnsafeRawBufferPointer) -> Tail? {
        guard bytes.count >= 48, bytes.get(UInt32.self, at: 0) == tailMagic,
            crc32c(UnsafeRawBufferPointer(rebasing: bytes[8..<48])) == bytes.get(UInt32.self, at: 4)
        else { return nil }
        return Tail(
            id: bytes.uuid(at: 8), serial: bytes.get(UInt64.self, at: 24), write: bytes.get(UInt64.self, at: 32),
            position: Int64(truncatingIfNeeded: bytes.get(UInt64.self, at: 40)))
    }

    // MARK: - The file's size

    /// The tail blocks, and each write with enough padding, end with the file's durable size. A shorter file has been truncated.
    static let sizeStampBytes = 12

    static func putSizeStamp(_ size: Int64, _ id: UUID128, atEndOf out: UnsafeMutableRawBufferPointer) {
        out.put(size, at: out.count - sizeStampBytes)
        out.put(checksum(ofSize: size, id), at: out.count - 4)
    }

    static func sizeStamp(in bytes: UnsafeRawBufferPointer, of id: UUID128) -> Int64? {
        guard bytes.count == sizeStampBytes else { return nil }
        let size = bytes.get(Int64.self, at: 0)
        return bytes.get(UInt32.self, at: 8) == checksum(ofSize: size, id) ? size : nil
    }

    private static func checksum(ofSize size: Int64, _ id: UUID128) -> UInt32 {
        withUnsafeBytes(of: (size.littleEndian, id.high.littleEndian, id.low.littleEndian)) { crc32c($0) }
    }

    // MARK: - Writes

    struct WriteHeader: Equatable {
        var number: UInt64
        /// Entries of all writes before.
        var entriesBefore: UInt64
        /// Of the whole write, without the zeros behind it.
        var byteCount: Int
        /// Of all behind the header.
        var checksum: UInt32
    }

    static func put(_ header: WriteHeader, _ id: UUID128, into out: UnsafeMutableRawBufferPointer) {
        out.put(writeMagic, at: 0)
        out.put(id, at: 8)
        out.put(header.number, at: 24)
        out.put(header.entriesBefore, at: 32)
        out.put(UInt32(header.byteCount), at: 40)
        out.put(header.checksum, at: 44)
        out.put(crc32c(UnsafeRawBufferPointer(rebasing: out[8..<48])), at: 4)
    }

    /// The header at the beginning of `bytes`; nil where none of this journal's is.
    static func writeHeader(in bytes: UnsafeRawBufferPointer, of id: UUID128) -> WriteHeader? {
        guard bytes.count >= writeHeaderBytes, bytes.get(UInt32.self, at: 0) == writeMagic, bytes.uuid(at: 8) == id,
            crc32c(UnsafeRawBufferPointer(rebasing: bytes[8..<48])) == bytes.get(UInt32.self, at: 4)
        else { return nil }
        let byteCount = Int(bytes.get(UInt32.self, at: 40))
        guard byteCount >= writeHeaderBytes else { return nil }
        return WriteHeader(
            number: bytes.get(UInt64.self, at: 24), entriesBefore: bytes.get(UInt64.self, at: 32), byteCount: byteCount,
            checksum: bytes.get(UInt32.self, at: 44))
    }

    // MARK: - Entries

    static func byteCount(of append: inout JournalAppend) -> Int {
        let overhead = entryHeaderBytes + append.topic.utf8.count
        return append.entries.reduce(0) { $0 + overhead + $1.byteCount }
    }

    /// Writes an entry with its batches.
    /// - Returns: the number of bytes written.
    @inline(never)
    static func put(entry index: Int, of append: inout JournalAppend, into out: UnsafeMutableRawBufferPointer) -> Int {
        let entry = append.entries[index]
        let (expected, byteCount) = (entry.byteCount, entry.pieces.reduce(0) { $0 + append.pieces[$1].count })
        invariant(byteCount == expected, "journal entry size mismatch: expected \(expected) bytes, got \(byteCount)")
        out.put(append.topicID, at: 0)
        out.put(UInt32(bitPattern: append.partition), at: 16)
        out.put(UInt16(append.topic.utf8.count), at: 20)
        out.put(UInt16(append.isContinuous ? 1 : 0), at: 22)
        out.put(UInt64(bitPattern: entry.offsets.lowerBound.value), at: 24)
        out.put(UInt64(bitPattern: entry.offsets.upperBound.value), at: 32)
        out.put(UInt64(bitPattern: entry.segment.value), at: 40)
        out.put(UInt64(bitPattern: entry.position), at: 48)
        out.put(UInt64(entry.byteCount), at: 56)
        var at = append.topic.withUTF8 { name in
            UnsafeMutableRawBufferPointer(rebasing: out[entryHeaderBytes...]).copyMemory(from: UnsafeRawBufferPointer(name))
            return entryHeaderBytes + name.count
        }
        for index in entry.pieces {
            let piece = append.pieces[index]
            UnsafeMutableRawBufferPointer(rebasing: out[at..<at + piece.count]).copyMemory(from: piece)
            at += piece.count
        }
        return at
    }

    /// The entry at `at`, which moves to its batches; nil when there is none that is whole.
    static func entry(in bytes: UnsafeRawBufferPointer, at: inout Int) -> JournalEntry? {
        guard bytes.count - at >= entryHeaderBytes else { return nil }
        let header = UnsafeRawBufferPointer(rebasing: bytes[at...])
        let nameEnd = entryHeaderBytes + Int(header.get(UInt16.self, at: 20))
        let byteCount = Int(truncatingIfNeeded: header.get(UInt64.self, at: 56))
        let first = Int64(bitPattern: header.get(UInt64.self, at: 24))
        let end = Int64(bitPattern: header.get(UInt64.self, at: 32))
        guard nameEnd <= header.count, byteCount >= 0, byteCount <= header.count - nameEnd, first <= end,
            let topic = String(validating: header[entryHeaderBytes..<nameEnd], as: UTF8.self)
        else { return nil }
        at += nameEnd
        return JournalEntry(
            partition: TopicPartition(topic: topic, partition: Int32(bitPattern: header.get(UInt32.self, at: 16))),
            topicID: header.uuid(at: 0), offsets: Offset(first)..<Offset(end),
            segment: Offset(Int64(bitPattern: header.get(UInt64.self, at: 40))),
            position: Int64(bitPattern: header.get(UInt64.self, at: 48)), byteCount: byteCount,
            isContinuous: header.get(UInt16.self, at: 22) & 1 != 0)
    }
}

extension UnsafeMutableRawBufferPointer {
    fileprivate func put<T: FixedWidthInteger & BitwiseCopyable>(_ value: T, at: Int) {
        storeBytes(of: value.littleEndian, toByteOffset: at, as: T.self)
    }

    fileprivate func put(_ id: UUID128, at: Int) {
        put(id.high, at: at)
        put(id.low, at: at + 8)
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func get<T: FixedWidthInteger & BitwiseCopyable>(_ type: T.Type, at: Int) -> T {
        T(littleEndian: loadUnaligned(fromByteOffset: at, as: T.self))
    }

    fileprivate func uuid(at: Int) -> UUID128 { UUID128(high: get(UInt64.self, at: at), low: get(UInt64.self, at: at + 8)) }
}
