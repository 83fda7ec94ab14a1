import CommitLog
import Partitions
import Ports
import Replication
import Testing
import Vocabulary

@testable import ProduceFetch

struct FollowerFetchSetTests {
    @Test func `a deferred slot is read once per interval`() {
        let set = FetchSet(follower: 2)
        let slot = set.set(.init(topic: .name("orders"), index: 0))
        let readAt = (0..<120 as Range<Int64>).filter { now in
            set.enqueueLater(slot)
            set.enqueueDeferred(ifDueAt: .ms(now))
            return set.takeQueue() == [slot]
        }
        #expect(readAt == [0, 50, 100])
    }

    @Test func `a stream continues after its last response until it is stopped or moved`() {
        let set = FetchSet(follower: 2)
        func request(_ offset: Offset, _ stream: FetchContinuation) -> [Offset] {
            _ = set.set(.init(topic: .name("orders"), index: 0, fetchOffset: offset, stream: stream))
            return set.takeQueue().map { slot in
                let from = set[slot].readOffset
                var read = Partition.Read(error: .none)
                read.slice = LogSlice(
                    file: SegmentFile(FileID(1)), position: 0, byteCount: 1, firstOffset: from,
                    nextOffset: from + 10)
                set.rest(slot)
                set.told(slot, read)
                return from
            }
        }
        #expect([request(0, .start), request(0, .progress), request(10, .progress)] == [[0], [10], [20]])
        // Only what the follower reports counts for the high watermark.
        #expect(set[0].fetchOffset == 10)
        #expect([request(-1, .stop), request(15, .start)] == [[], [15]])
    }

    @Test(arguments: [12, 14, 15] as [Offset])
    func `the high watermark is repeated to a follower that has not advanced`(next: Offset) {
        let set = FetchSet(follower: 2)
        let slot = set.set(.init(topic: .name("orders"), index: 0, fetchOffset: 14))
        var read = Partition.Read(error: .none)
        read.highWatermark = 12
        set.told(slot, read)
        _ = set.set(.init(topic: .name("orders"), index: 0, fetchOffset: next))
        #expect(set[slot].isNews(read) == (next <= 14))
    }
}
