import ClientSessions
import Testing
import Vocabulary

@testable import Admin

struct QueueStartRiskTests {
    private let place = TopicPartition(topic: "t", partition: 0)

    private func risk(
        start: Int64? = nil, error: ErrorCode = .none, count: Int = 1, lacksSetting: Bool = true,
        isEmpty: Bool = false
    ) -> QueueStartRisk {
        let partition = QueuePartition(
            place: place, startOffset: start, endOffset: nil, lag: nil, counts: nil, error: error)
        return QueueStartRisk([partition], partitionCount: count, lacksSetting: lacksSetting) {
            isEmpty ? [] : $0
        }
    }

    @Test func `a skip is certain only with tasks, and without a start offset and the setting`() {
        #expect(risk() == .certain(place))
        #expect(risk(start: 0) == .possible)
        #expect(risk(isEmpty: true) == .possible)
        #expect(risk(error: .leaderNotAvailable) == .possible)
    }

    @Test func `an unreadable setting matters only to partitions without a start offset`() {
        #expect(risk(lacksSetting: false) == .possible)
        #expect(risk(start: 0, count: 2, lacksSetting: false) == .possible)
        #expect(risk(start: 0, lacksSetting: false) == .absent)
    }
}
