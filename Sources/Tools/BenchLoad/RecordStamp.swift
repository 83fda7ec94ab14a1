import Records

/// Identifies a record to the consumers of its run. It starts the value, or is a header if the value is too short.
struct RecordStamp {
    static let byteCount: Int = 24
    static let headerKey: [UInt8] = Array("bench".utf8)
    static let runMask: Int = 1 << 23 - 1
    private static let sequenceBits: Int = 40

    /// Unix time, so that another machine can read it.
    let dueNanoseconds: Int64
    let run: Int
    let stream: RecordStream
    let sequence: Int

    func write(to bytes: UnsafeMutableRawBufferPointer, at start: Int) {
        bytes.storeBytes(of: dueNanoseconds.bigEndian, toByteOffset: start, as: Int64.self)
        bytes.storeBytes(of: stream.id.bigEndian, toByteOffset: start + 8, as: Int.self)
        bytes.storeBytes(
            of: (run << Self.sequenceBits | sequence).bigEndian, toByteOffset: start + 16, as: Int.self)
    }
}

extension RecordStamp {
    /// Another program's record yields nil or arbitrary fields.
    init?(of record: RecordView, in payload: RawSpan) {
        let start: Int
        if let value = record.value, value.count >= Self.byteCount {
            start = value.lowerBound
        } else if record.headers.count >= Self.byteCount {
            start = record.headers.upperBound - Self.byteCount
        } else {
            return nil
        }
        dueNanoseconds = Int64(bigEndian: payload.unsafeLoadUnaligned(fromByteOffset: start, as: Int64.self))
        stream = RecordStream(
            id: Int(bigEndian: payload.unsafeLoadUnaligned(fromByteOffset: start + 8, as: Int.self)))
        let last = Int(bigEndian: payload.unsafeLoadUnaligned(fromByteOffset: start + 16, as: Int.self))
        (run, sequence) = (last >> Self.sequenceBits, last & (1 << Self.sequenceBits - 1))
    }
}

/// The records of one producer in one partition. They are numbered from 0, and must arrive in that order.
package struct RecordStream: Hashable {
    package let id: Int

    package init(id: Int) { self.id = id }

    init(producer: Int, topic: Int, partition: Int32) { id = producer << 40 | topic << 20 | Int(partition) }

    /// Equal for the streams of one partition.
    package var partitionID: Int { id & (1 << 40 - 1) }
}
