package import Records

/// What every producer of a run does.
package struct ProducePlan {
    let topics: [String]
    let payload: PayloadKind
    package var recordSize = 1024
    package var acks: Int16 = -1
    package var isIdempotent = false
    package var batchBytes = 256 * 1024
    package var lingerMs: Int64 = 5
    package var inFlightMax = 5
    package var codec = Codec.none
    package var keys = 0
    package var stampsTimes = false
    /// Of one producer; nil: as many as possible.
    package var recordsPerSecond: Double?

    package init(topics: [String], payload: PayloadKind) {
        self.topics = topics
        self.payload = payload
    }

    var keyBytes: Int { keys > 0 ? Self.keyDigits : 0 }
    /// Keys and values: what rates and results count.
    package var bytesPerRecord: Int { recordSize + keyBytes }
    static let keyDigits = 12

    /// `key-00000042`.
    static func key(_ number: Int) -> [UInt8] {
        let digits = String(number)
        return Array(("key-" + String(repeating: "0", count: max(0, 8 - digits.count)) + digits).utf8)
    }
}
