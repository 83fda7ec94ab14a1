/// Now, by both clocks.
@usableFromInline
package struct Moment: Sendable {
    @usableFromInline package let instant: Instant
    /// While the wall clock is in doubt, the latest plausible time. For stamping and validating.
    @usableFromInline package let timestamp: Timestamp
    /// The earliest plausible time. Use it to decide that something has expired or is due.
    @usableFromInline package let expiryTime: Timestamp
    /// Use it to delete stored data by its age. It is `expiryTime`, except that a sole broker at first leaves out a long
    /// outage, which may be a wrong clock.
    @usableFromInline package let deletionTime: Timestamp

    @inlinable package init(instant: Instant, timestamp: Timestamp, expiryTime: Timestamp? = nil, deletionTime: Timestamp? = nil) {
        self.instant = instant
        self.timestamp = timestamp
        self.expiryTime = expiryTime ?? timestamp
        self.deletionTime = deletionTime ?? expiryTime ?? timestamp
    }
}
