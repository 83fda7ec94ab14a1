import Admin
import MirrorCopy
import Testing
import Vocabulary

struct PositionBarrierTests {
    private let input = TopicPartition(topic: "in", partition: 0)
    private let output = TopicPartition(topic: "out", partition: 0)
    private let start = Instant(nanoseconds: 0)

    @Test func `a position waits for every partition that was written before it`() {
        var barrier = PositionBarrier<Int>()
        barrier.add(10, at: start) { [input: 10, output: 20] }
        barrier.advance(to: [input: 10, output: 19])
        #expect(barrier.released == nil && barrier.awaited == [output] && barrier.waitingSince == start)
        barrier.advance(to: [output: 20])
        #expect(barrier.released == 10 && barrier.waitingSince == nil)
    }

    @Test func `a later position is not held back by a topic that was deleted`() {
        var barrier = PositionBarrier<Int>()
        barrier.add(1, at: start) { [output: 5] }
        barrier.add(2, at: start) { [input: 2] }
        barrier.advance(to: [input: 2])
        #expect(barrier.released == 2 && barrier.waitingSince == nil)
    }

    @Test(arguments: [0, 3, 40])
    func `a copy that always lags releases positions, and none ahead of its results`(lag: Int64) {
        var barrier = PositionBarrier<Int64>()
        for position: Int64 in 1...500 {
            barrier.add(position, at: start) { [output: position] }
            barrier.advance(to: [output: position - lag])
            #expect((position - 2 * lag...position - lag).contains(barrier.released ?? 0) || position <= lag)
        }
    }

    @Test func `an offset that is held back stays, follows the released one, or starts at 0`() {
        func following(_ source: Int64, current: Int64?, released: Int64?) -> Int64? {
            CommittedOffset(offset: source).following(
                current.map { CommittedOffset(offset: $0) },
                released: released.map { CommittedOffset(offset: $0) }
            )?.offset
        }
        #expect(following(9, current: 2, released: 9) == 9 && following(9, current: 2, released: 5) == 5)
        #expect(
            following(9, current: 5, released: 2) == nil && following(9, current: 5, released: nil) == nil)
        #expect(following(9, current: nil, released: nil) == 0)
        #expect(
            following(3, current: 5, released: nil) == 3 && following(-2, current: 5, released: nil) == -2)
    }
}
