import Metadata
import Vocabulary

/// A short log, as the leader epoch of each record. An epoch and an offset identify a record.
struct ModelLog: Hashable, CustomStringConvertible {
    static let recordsMax: Int = 6

    /// One byte for each record, the first one lowest.
    private var bytes: UInt64 = 0
    private(set) var count: Int = 0

    subscript(offset: Int) -> Int32 { Int32(bytes >> (8 * offset) & 0xFF) }
    var end: Offset { Offset(Int64(count)) }
    var lastEpoch: LeaderEpoch { count == 0 ? .unknown : LeaderEpoch(self[count - 1]) }
    var description: String { "\((0..<count).map { self[$0] })" }

    /// As a replica reports them.
    var epochs: [LogReport.EpochEnd] {
        (0..<count).reversed().filter { $0 == count - 1 || self[$0] != self[$0 + 1] }.map {
            LogReport.EpochEnd(epoch: LeaderEpoch(self[$0]), end: Offset(Int64($0 + 1)))
        }
    }

    mutating func append(in epoch: LeaderEpoch) {
        invariant(count < Self.recordsMax && epoch.value < 256, "no room for a record of epoch \(epoch)")
        bytes |= UInt64(epoch.value) << (8 * count)
        count += 1
    }

    func prefix(_ length: Int) -> ModelLog {
        length >= count ? self : ModelLog(bytes: bytes & ~(.max << (8 * length)), count: length)
    }

    /// The length of the common prefix.
    func shares(with other: ModelLog) -> Int {
        min(count, other.count, (bytes ^ other.bytes).trailingZeroBitCount / 8)
    }

    func diverges(from other: ModelLog) -> Bool { shares(with: other) < min(count, other.count) }
}
