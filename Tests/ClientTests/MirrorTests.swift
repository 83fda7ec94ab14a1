import Admin
import Client
import Messages
import Records
import Testing
import Vocabulary

struct MirrorTests {
    private let start = Instant(nanoseconds: 0)

    private func copy(tombstoneRetentionMs: Int64? = nil) -> PartitionCopy {
        let topic = MirroredTopic(
            name: "t", sourceID: .zero, targetID: .zero, partitionCount: 1,
            tombstoneRetentionMs: tombstoneRetentionMs)
        return PartitionCopy(topic, partition: 0)
    }

    /// One batch for each offset.
    private func response(_ offsets: [Int64], end: Int64) -> FetchResponse.PartitionData {
        var data = FetchResponse.PartitionData()
        (data.highWatermark, data.lastStableOffset, data.logStartOffset) = (end, end, 0)
        data.records = offsets.flatMap { offset in
            var builder = BatchBuilder()
            builder.leaderEpoch = 4
            builder.append(timestamp: 1000, key: [1], value: [UInt8(offset)])
            return builder.finish(baseOffset: offset)
        }
        return data
    }

    private func fetch(
        _ data: FetchResponse.PartitionData, into copy: inout PartitionCopy, clock: Int64 = 2000
    ) {
        copy.found(records: data, at: start, clock: Timestamp(milliseconds: clock))
    }

    @Test func `an incomplete batch is fetched again, and an empty response skips nothing`() {
        var copy = copy()
        copy.found(targetEnd: 0)
        var data = response([0, 1, 2], end: 9)
        data.records!.removeLast()
        fetch(data, into: &copy)
        fetch(response([], end: 9), into: &copy)
        #expect(copy.runs.map(\.end) == [2] && copy.fetchOffset == 2 && copy.lastSourceEpoch == 4)
        _ = copy.written()
        #expect(copy.lag == 7 && !copy.isCaughtUp)
    }

    @Test func `a corrupt batch does not get a new checksum`() {
        var copy = copy()
        copy.found(targetEnd: 0)
        var data = response([0], end: 1)
        data.records![data.records!.count - 2] ^= 1
        fetch(data, into: &copy)
        #expect(copy.runs.isEmpty && copy.problem?.contains("corrupt") == true)
    }

    @Test func `a truncation on the source ends the copy`() {
        var copy = copy()
        copy.found(targetEnd: 0)
        fetch(response([0, 1], end: 2), into: &copy)
        var data = response([], end: 5)
        (data.divergingEpoch.epoch, data.divergingEpoch.endOffset) = (4, 1)
        fetch(data, into: &copy)
        #expect(copy.hasDiverged && copy.runs.isEmpty && !copy.isCaughtUp)
    }

    @Test(arguments: [(Int64(2000), 0), (9000, 1)])
    func `resuming across compacted offsets warns only after the tombstone retention`(
        clock: Int64, warnings: Int
    ) {
        var copy = copy(tombstoneRetentionMs: 5000)
        copy.found(targetEnd: 2)
        copy.found(targetTail: response([1], end: 2), at: start)
        #expect(copy.fetchOffset == 1)
        fetch(response([7], end: 8), into: &copy, clock: clock)
        #expect(copy.runs.map(\.end) == [8] && copy.takeWarnings().count == warnings)
    }

    @Test func `an offset never passes the copy, and never undoes progress on the target`() {
        func commit(_ source: Int64, over current: Int64?, epoch: Int32 = -1, hasMoved: Bool = false)
            -> Int64?
        {
            let result = MirroredOffset(offset: source, leaderEpoch: 9).commit(
                over: current.map { MirroredOffset(offset: $0, leaderEpoch: epoch) }, copiedEnd: 100,
                hasMoved: hasMoved)
            #expect(result?.leaderEpoch ?? -1 == -1)
            return result?.offset
        }
        #expect(commit(50, over: nil) == 50 && commit(150, over: 20) == 100 && commit(50, over: 50) == nil)
        #expect(commit(10, over: 50) == 10)
        #expect(commit(10, over: 50, hasMoved: true) == nil && commit(10, over: 50, epoch: 0) == nil)
        #expect(commit(60, over: 50, hasMoved: true) == 60)
        #expect(commit(150, over: 150) == nil)
    }
}
