import Records

/// A record of the ledger, as its producer sent it or a reader got it.
struct KeyedRecord: Equatable, Sendable {
    static let idHeader: [UInt8] = Array("id".utf8)
    static let scheduleHeader: [UInt8] = Array("needletail.deliver-at".utf8)

    /// Unique in the partition. It travels in a header, so that tombstones have one too.
    /// A record without a key begins its value with it. -1 if it is missing.
    var id: Int
    let key: Int
    /// Nil for a tombstone.
    let valueChecksum: UInt32?
    var timestamp: Int64
    var schedule: String?

    var isTombstone: Bool { valueChecksum == nil }
}

extension BatchBuilder {
    mutating func append(id: Int, key: Int, value: [UInt8]?, timestamp: Int64, schedule: String?)
        -> KeyedRecord
    {
        append(
            timestamp: timestamp, key: ZnodeClient.bytes(of: Int64(key)), value: value,
            headers: [(KeyedRecord.idHeader, ZnodeClient.bytes(of: Int64(id)))]
                + (schedule.map { [(KeyedRecord.scheduleHeader, Array($0.utf8))] } ?? []))
        return KeyedRecord(
            id: id, key: key, valueChecksum: value?.withUnsafeBytes { crc32c($0) }, timestamp: timestamp,
            schedule: schedule)
    }
}
