import Partitions
import Testing
import Vocabulary

@testable import DataAPIs

struct FollowerFetchSetTests {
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
