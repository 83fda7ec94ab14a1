import Messages
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Replicas

struct InternalTopicDeletionTests {
    @Test(arguments: [TopicName.consumerOffsets, TopicName.transactionState])
    func `deletion by name or id is refused and other topics in the request are deleted`(name: String) throws
    {
        let harness = try BrokerHarness()
        let ids = try [name, "plain"].map { try harness.createTopic($0).topicId }
        #expect(try harness.deleteTopic(name).errorMessage?.contains("topic delete --force") == true)
        var request = DeleteTopicsRequest()
        request.timeoutMs = 10_000
        request.topics = ids.map { id in
            var topic = DeleteTopicsRequest.DeleteTopicState()
            (topic.name, topic.topicId) = (nil, id)
            return topic
        }
        #expect(
            try harness.ask(request).responses.map(\.errorCode) == [ErrorCode.policyViolation.rawValue, 0])
        #expect(harness.control.loop.image.topicsByName.map(\.name) == [name])
    }
}
