import Testing
import Vocabulary

@testable import Client

struct ConsumerLaneTests {
    @Test func `a time after the last record starts at the end from before the search, in its epoch`() {
        var lane = ConsumerLane(
            place: TopicPartition(topic: "t", partition: 0), start: .timestamp(99), stop: .never)
        #expect(lane.lookups == [.end(back: 0), .start(timestamp: 99)])
        lane.found(7, leaderEpoch: 3)
        lane.found(-1, leaderEpoch: -1)
        lane.fetchEpoch = 4
        #expect(lane.lookups.isEmpty && lane.position == 7 && lane.epochToValidate == 3)
    }
}
