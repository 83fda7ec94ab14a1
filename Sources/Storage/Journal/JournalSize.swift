import Vocabulary

/// The size up to which a journal's file grows. Each half of it costs an fsync of every written partition, so it
/// doubles while it holds less than a second of writes.
struct JournalSize {
    /// A shorter burst is not worth the zeros that growth writes.
    private static let measuredLaps: Int64 = 4

    private(set) var bytes: Int64
    private let bytesMax: Int64
    private var measuredSince: Instant?
    private var measuredBytes: Int64 = 0

    init(bytes: Int64, bytesMax: Int64) { (self.bytes, self.bytesMax) = (bytes, bytesMax) }

    mutating func wrote(_ byteCount: Int, at now: Instant) {
        guard bytes < bytesMax else { return }
        guard let since = measuredSince else { return measuredSince = now }
        measuredBytes += Int64(byteCount)
        guard measuredBytes >= Self.measuredLaps * bytes else { return }
        if now.milliseconds(since: since) < Self.measuredLaps * 1000 { bytes = min(2 * bytes, bytesMax) }
        (measuredSince, measuredBytes) = (now, 0)
    }
}
