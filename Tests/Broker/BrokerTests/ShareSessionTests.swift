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
        let sessions = ["a", "b"].map {
            ShareSession(
                .init(group: "group".exact, member: $0.exact), of: .anonymous,
                token: SessionToken(loop: 0, connection: 1), metrics: metrics)
        }
        let (first, second) = (sessions[0], sessions[1])
        #expect(first.open(limit: 9) && second.open(limit: 9))
        let partitions = (0..<3).map { TopicIDPartition(topic: .zero, partition: $0) }

        try first.update(adding: partitions + partitions, removing: [partitions[0]])
        let refusal = #expect(throws: ShareError.self) { try second.update(adding: partitions, removing: []) }
        #expect(refusal?.code == .shareSessionLimitReached && second.partitionsToFetch().isEmpty)

        first.close()
        #expect(throws: ShareError.self) { try first.update(adding: partitions, removing: []) }
        try second.update(adding: partitions, removing: [])
        for session in sessions { session.close() }
        #expect(metrics.sessionCount == 0)
        #expect(metrics.addSessionPartitions(3, limit: 2_000_000))
    }
}
