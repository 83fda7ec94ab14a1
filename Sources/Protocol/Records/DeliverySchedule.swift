/// What a record's `needletail.deliver-at` header says.
package enum DeliverySchedule: Equatable, Sendable {
    case none, malformed
    /// Milliseconds since the epoch.
    case at(Int64)

    package static let header: [UInt8] = Array("needletail.deliver-at".utf8)

    /// The last header counts, as with `Headers.lastHeader` in Kafka's client.
    package init(of record: RecordView, in payload: RawSpan) throws(RecordError) {
        var schedule = DeliverySchedule.none
        try forEachHeader(of: record, in: payload) { key, value in
            guard key.count == Self.header.count else { return }
            payload.withUnsafeBytes { bytes in
                guard bytes[key].elementsEqual(Self.header) else { return }
                guard let value, (1...18).contains(value.count),
                    bytes[value].allSatisfy({ (48...57).contains($0) })
                else { return schedule = .malformed }
                schedule = .at(bytes[value].reduce(0) { $0 * 10 + Int64($1 - 48) })
            }
        }
        self = schedule
    }
}
