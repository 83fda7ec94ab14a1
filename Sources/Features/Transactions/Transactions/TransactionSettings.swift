package import Configuration

/// What the coordinator's settings say: `transaction.*` of the broker.
package struct TransactionSettings: Sendable, Equatable {
    package var timeoutMaxMs: Int32
    /// An id that nobody uses so long is forgotten.
    package var expirationMs: Int64

    package init(_ values: some SettingSource = DefaultSettings()) {
        timeoutMaxMs = values[TransactionProperties.maxTimeoutMs]
        expirationMs = values[TransactionProperties.transactionalIDExpirationMs]
    }
}

/// Producer ids that this broker has from the controller, for all of its shards.
package final class ProducerIDs {
    private var ids: Range<Int64> = 0..<0

    package init() {}

    package var count: Int { ids.count }
    package var unused: Range<Int64> { ids }
    package func refill(_ ids: Range<Int64>) { self.ids = ids }

    func take() -> Int64? {
        guard !ids.isEmpty else { return nil }
        defer { ids = ids.lowerBound + 1..<ids.upperBound }
        return ids.lowerBound
    }
}
