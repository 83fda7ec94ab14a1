/// Now, by both clocks.
@usableFromInline
package struct Moment: Sendable {
    @usableFromInline package let instant: Instant
    /// While the wall clock is in doubt, the latest plausible time. For stamping and validating.
    @usableFromInline package let timestamp: Timestamp
    /// The earliest plausible time. Use it to decide that something has expired or is due. To delete stored data by
    /// its age, pass it through `ClockHistory.deletionTime`.
    @usableFromInline package let expiryTime: Timestamp

    @inlinable package init(instant: Instant, timestamp: Timestamp, expiryTime: Timestamp? = nil) {
        self.instant = instant
        self.timestamp = timestamp
        self.expiryTime = expiryTime ?? timestamp
    }
}
