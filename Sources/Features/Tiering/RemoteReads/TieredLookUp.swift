package import CommitLog
package import RemoteLog
package import Vocabulary

/// A `TimeLookUp` that also covers the records in the bucket.
package final class TieredLookUp {
    package enum Target {
        case time(Timestamp)
        /// The first data record from an offset on.
        case record(Offset)
        case maxTimestamp(logEnd: Offset)
    }

    private let reader: TieredReader
    private let target: Target
    private let bound: Offset
    private var localStart: Offset
    package private(set) var local: TimeLookUp
    private var step: TimeLookUp.Step = .more

    package init(_ target: Target, in reader: TieredReader, bound: Offset) {
        (self.reader, self.target, self.bound, localStart) = (reader, target, bound, reader.local.startOffset)
        local = Self.lookUp(target, in: reader, bound: bound)
    }

    private static func lookUp(_ target: Target, in reader: TieredReader, bound: Offset) -> TimeLookUp {
        switch target {
        case .time(let time): reader.local.timeLookUp(atOrAfter: time, bound: bound)
        case .record(let offset): reader.local.recordLookUp(from: offset, bound: bound)
        case .maxTimestamp(let end): reader.local.maxTimestampLookUp(bound: bound, logEnd: end)
        }
    }

    /// For `RemoteIO.run`. The local log comes first, so that records which leave it meanwhile are found remotely.
    package func run(_ objects: RemoteObjects) throws(RemoteError) -> TimestampedOffset? {
        do throws(LogError) { if step == .more { step = try local.step() } } catch {
            guard reader.local.startOffset > localStart else { throw .local(error) }
            (localStart, local) = (reader.local.startOffset, Self.lookUp(target, in: reader, bound: bound))
        }
        guard case .found(let found) = step else { throw .pending }
        var start = reader.startOffset
        if let found, found.offset < start { throw .local(.stale) }
        if case .record(let offset) = target { start = max(start, offset) }
        guard let remote = try reader.remote(at: start, objects)?.limited(to: bound) else { return found }
        if reader.awaitsReupload { throw .local(.stale) }
        switch target {
        case .time(let time) where reader.isLocal(from: time.milliseconds): return found
        case .time(let time): return try remote.record(atOrAfter: time.milliseconds, from: start) ?? found
        case .record: return try remote.record(atOrAfter: 0, from: start, skipsMarkers: true) ?? found
        case .maxTimestamp:
            let least = found?.timestamp.milliseconds ?? 0
            if reader.isLocal(from: least) { return found }
            let largest = try remote.maxTimestamp(from: start, atLeast: least)
            return largest >= least ? try remote.record(atOrAfter: largest, from: start) ?? found : found
        }
    }
}
