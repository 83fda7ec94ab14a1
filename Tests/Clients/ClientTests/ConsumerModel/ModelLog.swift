import Client
import Messages
import Records
import Vocabulary

/// One partition and the group's offset in it. A record's timestamp is its id, which grows and is never reused.
final class ModelLog {
    var committed: ReadPosition?
    private(set) var start: Int64 = 0
    private(set) var nextID: Int64 = 0
    private(set) var epoch: Int32 = 0
    private var records: [(id: Int64, batch: [UInt8])] = []
    private var epochs: [(epoch: Int32, start: Int64)] = [(0, 0)]

    var end: Int64 { Int64(records.count) }
    var leader: Int32 { 1 + epoch % 2 }
    /// Where a new owner would continue.
    var resumeOffset: Int64 {
        guard let committed else { return start }
        let limit = committed.leaderEpoch < 0 ? end : endOfEpoch(committed.leaderEpoch).endOffset
        return max(start, min(committed.offset, limit))
    }

    func ids(before offset: Int64 = .max) -> [Int64] {
        records.prefix(Int(offset)).dropFirst(Int(start)).map(\.id)
    }
    func offset(ofID id: Int64) -> Int64 {
        max(start, Int64(records.firstIndex { $0.id >= id } ?? records.count))
    }

    func append() {
        var builder = BatchBuilder(codec: .none)
        builder.append(timestamp: nextID, key: nil, value: [0])
        var batch = builder.finish()
        batch.withUnsafeMutableBytes { stamp($0, baseOffset: end, leaderEpoch: epoch) }
        records.append((nextID, batch))
        nextID += 1
    }

    func elect(losing count: Int) {
        records.removeLast(min(count, Int(end - start)))
        epoch += 1
        epochs = epochs.filter { $0.start < end || $0.epoch == 0 } + [(epoch, end)]
    }

    func deleteOldest(_ count: Int64) { start = min(end, start + count) }
    func recreate() { (records, epochs, start, epoch, committed) = ([], [(0, 0)], 0, 0, nil) }

    func fetch(_ request: FetchRequest.FetchPartition) -> FetchResponse.PartitionData {
        var result = FetchResponse.PartitionData(partitionIndex: request.partition, highWatermark: end)
        let (offset, last) = (request.fetchOffset, request.lastFetchedEpoch)
        let common = endOfEpoch(last)
        if request.currentLeaderEpoch != epoch {
            result.errorCode = ErrorCode.fencedLeaderEpoch.rawValue
        } else if last >= 0, offset >= start, common.epoch < last || common.endOffset < offset {
            result.divergingEpoch = common
        } else if offset < start || offset > end {
            result.errorCode = ErrorCode.offsetOutOfRange.rawValue
        } else {
            result.records = records[Int(offset)...].prefix(12).reduce(into: []) { $0 += $1.batch }
        }
        return result
    }

    func list(_ request: ListOffsetsRequest.ListOffsetsPartition)
        -> ListOffsetsResponse.ListOffsetsPartitionResponse
    {
        let found = request.timestamp == -1 ? end : offset(ofID: request.timestamp)
        return .init(
            partitionIndex: request.partitionIndex,
            errorCode: request.currentLeaderEpoch == epoch ? 0 : ErrorCode.fencedLeaderEpoch.rawValue,
            offset: request.timestamp >= 0 && found == end ? -1 : found,
            leaderEpoch: epochs.last { $0.start <= found }?.epoch ?? -1)
    }

    private func endOfEpoch(_ wanted: Int32) -> FetchResponse.EpochEndOffset {
        .init(
            epoch: epochs.last { $0.epoch <= wanted }?.epoch ?? -1,
            endOffset: epochs.first { $0.epoch > wanted }?.start ?? end)
    }
}
