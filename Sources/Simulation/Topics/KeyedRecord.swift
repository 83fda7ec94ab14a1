/// A record of the ledger, as its producer sent it or a reader got it.
struct KeyedRecord: Equatable, Sendable {
    static let idHeader: [UInt8] = Array("id".utf8)
    static let scheduleHeader: [UInt8] = Array("needletail.deliver-at".utf8)

    /// Unique in the partition. It travels in a header, so that tombstones have one too. -1 if that is missing.
    var id: Int
    let key: Int
    /// Nil for a tombstone.
    let valueChecksum: UInt32?
    var timestamp: Int64
    var schedule: String?

    var isTombstone: Bool { valueChecksum == nil }
}
