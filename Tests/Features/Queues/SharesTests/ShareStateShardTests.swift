import Coordinators
import Messages
import Metadata
import Testing
import Vocabulary

@testable import Shares

struct ShareStateShardTests {
    private let shard: ShareStateShard

    init() throws {
        let now = Moment(instant: Instant(nanoseconds: 0), timestamp: 0)
        shard = ShareStateShard(MemoryAccount(), image: ClusterImage(), now: now, seed: 1)
        try shard.replay(CoordinatorRecord(ShareQueueKey.recordType, ShareQueueKey(), ShareQueueValue()))
    }

    private func read(leaderEpoch: Int32) -> ReadShareStateResponse.QueueResult {
        var (request, bytesLeft) = (ReadShareStateRequest.Queue(), 1000)
        request.leaderEpoch = leaderEpoch
        return shard.read(request, bytesLeft: &bytesLeft)
    }

    private func write(_ stateEpoch: Int32, sequence: Int64, dead: Int64 = 0) -> ErrorCode {
        var request = WriteShareStateRequest.Queue()
        (request.stateEpoch, request.sequence, request.deadCount) = (stateEpoch, sequence, dead)
        (request.nextOffset, request.lastLeaderEpoch) = (200, 6)
        return shard.write(request)
    }

    @Test func `a read fences the previous writer, and a write fences delayed ones`() {
        let (old, new) = (read(leaderEpoch: 5).stateEpoch, read(leaderEpoch: 6).stateEpoch)
        #expect(write(old, sequence: 1) == .fencedStateEpoch)
        #expect(write(new, sequence: 2) == .none)
        #expect(write(new, sequence: 1) == .fencedStateEpoch)
    }

    @Test func `a former leader cannot take a queue back from a coordinator with stale metadata`() {
        #expect(write(read(leaderEpoch: 6).stateEpoch, sequence: 1) == .none)
        #expect(read(leaderEpoch: 5).errorCode == ErrorCode.fencedLeaderEpoch.rawValue)
    }

    @Test func `stored counts leave room for sums`() {
        #expect(write(read(leaderEpoch: 6).stateEpoch, sequence: 1, dead: .max) == .none)
        #expect(read(leaderEpoch: 6).deadCount == 1 << 42)
    }
}
