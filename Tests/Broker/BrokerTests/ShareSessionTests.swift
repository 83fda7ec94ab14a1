import Metadata
import Shares
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import ShareAPIs

struct ShareSessionTests {
    @Test func theSessionsOfABrokerShareALimitOnPartitionsAndReturnWhatTheyTook() throws {
        let metrics = ShareMetrics()
        #expect(metrics.addSessionPartitions(2_000_000 - 3, limit: .max))
        let sessions = ConnectionSessions(metrics: metrics) { _ in }
        let keys = ["a", "b"].map { ShareSession.Key(group: "group".exact, member: $0.exact) }
        let (first, second) = (
            try #require(sessions.open(keys[0], limit: 9)), try #require(sessions.open(keys[1], limit: 9))
        )
        let partitions = (0..<3).map { TopicIDPartition(topic: .zero, partition: $0) }

        try first.update(adding: partitions + partitions, removing: [partitions[0]])
        let refusal = #expect(throws: ShareError.self) { try second.update(adding: partitions, removing: []) }
        #expect(refusal?.code == .shareSessionLimitReached && second.partitionsToFetch().isEmpty)

        sessions.close(keys[0])
        try second.update(adding: partitions, removing: [])
        sessions.connectionClosed()
        #expect(metrics.addSessionPartitions(3, limit: 2_000_000))
    }
}
