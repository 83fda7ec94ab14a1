import SimulatedDisk
import Testing
import Vocabulary

@testable import Partitions

struct FetcherLoopTests {
    @Test(arguments: [1, 2, 3, 8, 32], [1, 2, 3] as [Int32])
    func `one leader's partitions use half of the loops, and two leaders all`(count: Int, own: Int32) {
        let disk = BrokerDisk(disk: SimulatedDisk(), directoryID: .zero)
        let partitions = (0..<64).map {
            Partition(
                offline: TopicPartition(topic: "orders", partition: $0), topicID: TopicID(high: 1, low: .max),
                disk: disk, reason: "no log is needed")
        }
        let loops = [1, 2, 3].filter { $0 != own }.map { leader in
            Set(partitions.map { $0.fetcherLoop(from: BrokerID(leader), on: BrokerID(own), of: count).index })
        }
        #expect(loops.allSatisfy { $0.count == (count + 1) / 2 })
        #expect(loops[0].union(loops[1]) == Set(0..<count))
    }
}
