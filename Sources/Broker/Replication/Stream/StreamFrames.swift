import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Vocabulary
import Wire

/// A partition's place in one stream. The follower numbers slots densely, and reuses one with a new generation.
struct StreamSlot: Equatable {
    var index: Int32 = -1
    var generation: Int32 = 0
}

/// From the leader to the follower. Record batches fill the rest of an `update` frame.
struct LeaderFrame {
    enum Kind: Int8 {
        case heartbeat, update
        /// The partition must return to Fetch.
        case end
    }

    /// With the length.
    static let headerBytes: Int = 29

    var kind: Kind
    var slot: StreamSlot = StreamSlot()
    var progress: StreamSource.Progress = StreamSource.Progress(highWatermark: -1, replicated: -1)

    func write(to output: OutputQueue, recordBytes: Int) {
        var at = 0
        let out = output.reserve(Self.headerBytes)
        writeInt32(Int32(Self.headerBytes - 4 + recordBytes), out, &at)
        writeInt8(kind.rawValue, out, &at)
        writeInt32(slot.index, out, &at)
        writeInt32(slot.generation, out, &at)
        writeInt64(progress.highWatermark.value, out, &at)
        writeInt64(progress.replicated.value, out, &at)
    }

    static func read(_ bytes: RawSpan) throws(WireError) -> LeaderFrame? {
        var at = 0
        guard let kind = Kind(rawValue: try readInt8(bytes, &at)) else { return nil }
        return try LeaderFrame(
            kind: kind, slot: StreamSlot(index: readInt32(bytes, &at), generation: readInt32(bytes, &at)),
            progress: .init(
                highWatermark: Offset(readInt64(bytes, &at)), replicated: Offset(readInt64(bytes, &at))))
    }
}

/// From the follower to the leader.
struct FollowerFrame {
    enum Kind: Int8 { case heartbeat, join, acknowledge, leave }

    struct Join {
        let partition: TopicIDPartition
        let lastEpoch: LeaderEpoch
        let terms: StreamSource.Terms
    }

    var kind: Kind
    var slot: StreamSlot = StreamSlot()
    /// All record bytes that this stream has delivered.
    var receivedBytes: Int64
    var report: FollowerReport = FollowerReport(end: -1, durable: -1)
    var join: Join?

    func write(to output: OutputQueue) {
        var at = 0
        let out = output.reserve(join == nil ? 45 : 97)
        writeInt32(Int32(out.count - 4), out, &at)
        writeInt8(kind.rawValue, out, &at)
        writeInt32(slot.index, out, &at)
        writeInt32(slot.generation, out, &at)
        writeInt64(receivedBytes, out, &at)
        writeInt64(report.end.value, out, &at)
        writeInt64(
            FollowerReport.encode(durable: report.durable, awaitsFsync: report.awaitsFsync).value, out, &at)
        writeInt64(report.start.value, out, &at)
        guard let join else { return }
        writeUUID(join.partition.topic, out, &at)
        writeInt32(join.partition.partition, out, &at)
        writeInt32(join.lastEpoch.value, out, &at)
        writeInt32(join.terms.epoch.value, out, &at)
        writeInt64(join.terms.logStart.value, out, &at)
        writeInt64(join.terms.removals.offset.value, out, &at)
        writeInt64(join.terms.removals.generation, out, &at)
    }

    static func read(_ bytes: RawSpan) throws(WireError) -> FollowerFrame? {
        var at = 0
        guard let kind = Kind(rawValue: try readInt8(bytes, &at)) else { return nil }
        var frame = try FollowerFrame(
            kind: kind, slot: StreamSlot(index: readInt32(bytes, &at), generation: readInt32(bytes, &at)),
            receivedBytes: readInt64(bytes, &at),
            report: FollowerReport(
                end: Offset(readInt64(bytes, &at)), durable: Offset(readInt64(bytes, &at)),
                start: Offset(readInt64(bytes, &at))))
        guard kind == .join else { return frame }
        frame.join = try Join(
            partition: TopicIDPartition(topic: readUUID(bytes, &at), partition: readInt32(bytes, &at)),
            lastEpoch: LeaderEpoch(readInt32(bytes, &at)),
            terms: .init(
                epoch: LeaderEpoch(readInt32(bytes, &at)), logStart: Offset(readInt64(bytes, &at)),
                removals: .init(offset: Offset(readInt64(bytes, &at)), generation: readInt64(bytes, &at))))
        return frame
    }
}

/// Both ends send a heartbeat on each tick. They count ticks and not time, so that a pause of their own is no silence.
enum StreamTicks {
    static let intervalMs: Int64 = 250
    static let silentMax: Int = 4
    /// A stream without records closes after a minute.
    static let idleMax: Int = 240
}
