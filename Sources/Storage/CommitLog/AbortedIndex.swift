import Ports
import Records
package import Vocabulary

/// A transaction that was aborted: Kafka's `.txnindex`, 34 bytes. It stands in the segment that has the marker, in the order of markers.
struct AbortedEntry: IndexEntry {
    static let byteCount = 34
    private static let version: Int16 = 0

    let producerID: Int64
    /// Of its first batch.
    let firstOffset: Int64
    /// Of its marker.
    let lastOffset: Int64
    /// When it ended, all before was stable: no transaction that ends later can begin before.
    let lastStableOffset: Int64

    init(producerID: Int64, firstOffset: Int64, lastOffset: Int64, lastStableOffset: Int64) {
        self.producerID = producerID
        self.firstOffset = firstOffset
        self.lastOffset = lastOffset
        self.lastStableOffset = lastStableOffset
    }

    init(_ bytes: UnsafeRawBufferPointer, at: Int) {
        func field(_ offset: Int) -> Int64 { Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: at + offset, as: Int64.self)) }
        (producerID, firstOffset, lastOffset, lastStableOffset) = (field(2), field(10), field(18), field(26))
    }

    func write(_ out: UnsafeMutableRawBufferPointer, at: Int) {
        out.storeBytes(of: Self.version.bigEndian, toByteOffset: at, as: Int16.self)
        for (index, field) in [producerID, firstOffset, lastOffset, lastStableOffset].enumerated() {
            out.storeBytes(of: field.bigEndian, toByteOffset: at + 2 + 8 * index, as: Int64.self)
        }
    }
}

typealias AbortedIndex = IndexFile<AbortedEntry>

extension AbortedEntry {
    func contains(_ header: BatchHeader) -> Bool {
        header.producerID == producerID && firstOffset <= header.baseOffset && header.baseOffset <= lastOffset
    }

    /// The aborted transaction of a batch, in the indexes from that of its segment on.
    static func containing(_ header: BatchHeader, in indexes: [AbortedIndex], _ disk: any Disk) throws(DiskError) -> AbortedEntry? {
        for index in indexes {
            var number = try index.last(disk) { $0.lastOffset < header.baseOffset }.map { $0.0 + 1 } ?? 0
            while number < index.count {
                let entries = try index.entries(from: number, disk, mayWait: true)
                for entry in entries {
                    if entry.contains(header) { return entry }
                    if entry.lastStableOffset > header.baseOffset { return nil }
                }
                number += entries.count
            }
        }
        return nil
    }
}

/// What a reader of committed records is to skip: this producer's transactional records from there on, up to its next marker.
package struct AbortedTransaction: Equatable, Sendable {
    package let producerID: Int64
    package let firstOffset: Offset

    package init(producerID: Int64, firstOffset: Offset) {
        self.producerID = producerID
        self.firstOffset = firstOffset
    }
}

/// All of them that begin in a part of a log.
struct AbortedTransactions: Sendable {
    /// Each producer's, in their order.
    private var entries: [Int64: [AbortedEntry]] = [:]

    init(_ indexes: [AbortedIndex], below end: Offset, _ disk: any Disk) throws(DiskError) {
        for index in indexes {
            try index.forEach(disk) { entry in
                if entry.firstOffset < end.value { entries[entry.producerID, default: []].append(entry) }
            }
        }
    }

    /// From the first record of any to the last marker.
    var extent: (start: Offset, end: Offset)? {
        let all = entries.values.joined().lazy
        guard let first = all.map(\.firstOffset).min(), let last = all.map(\.lastOffset).max() else { return nil }
        return (Offset(first), Offset(last.adding(1)))
    }

    /// The one that a batch belongs to; nil where it is of none.
    subscript(header: BatchHeader) -> AbortedEntry? {
        guard header.isTransactional, let own = entries[header.producerID] else { return nil }
        let index = own.partitionPoint(where: { $0.lastOffset >= header.baseOffset })
        return index < own.count && own[index].firstOffset <= header.baseOffset ? own[index] : nil
    }
}
