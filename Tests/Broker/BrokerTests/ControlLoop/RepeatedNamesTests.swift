import Assembly
import Configuration
import HashTreeCollections
import Messages
import Metadata
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime

/// However often a request names a thing, the answer tells it once: a small request gets no large answer.
struct RepeatedNamesTests {
    private let times = 20_000

    private func resource(
        _ type: Int8, _ name: String, _ keys: [String]? = nil
    ) -> DescribeConfigsRequest.DescribeConfigsResource {
        var resource = DescribeConfigsRequest.DescribeConfigsResource()
        (resource.resourceType, resource.resourceName, resource.configurationKeys) = (type, name, keys)
        return resource
    }

    @Test func `configurations`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("a")
        var request = DescribeConfigsRequest()
        request.resources = Array(repeating: [resource(4, "1"), resource(2, "a"), resource(2, "b")], count: times)
            .flatMap { $0 }
        let answer = try harness.ask(request)
        #expect(answer.results.map(\.resourceName) == ["1", "a", "b"])
        // The three unset throttle rates are not listed.
        #expect(answer.results.map(\.configs.count) == [ConfigCatalogue.broker.names.count - 3, ConfigCatalogue.topic.names.count, 0])
    }

    @Test func `keys of a resource that is named several times belong together`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("a")
        var request = DescribeConfigsRequest()
        request.resources = [resource(2, "a", ["flush.ms"]), resource(2, "a", ["segment.ms", "flush.ms"])]
        #expect(try harness.ask(request).results.map { $0.configs.map(\.name) } == [["flush.ms", "segment.ms"]])
        request.resources.append(resource(2, "a", []))
        #expect(try harness.ask(request).results.map(\.configs.count) == [ConfigCatalogue.topic.names.count])
    }

    @Test func `changes of configurations`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("a")
        let resources = [(2, "a"), (4, "x"), (77, "a"), (8, "1")] as [(Int8, String)]
        var request = IncrementalAlterConfigsRequest()
        request.resources = Array(repeating: resources, count: times).flatMap { $0 }.map { type, name in
            var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
            (resource.resourceType, resource.resourceName) = (type, name)
            return resource
        }
        let answer = try harness.ask(request)
        #expect(answer.responses.map(\.resourceType).sorted() == [2, 4, 8, 77])
        #expect(answer.responses.allSatisfy { $0.errorCode == ErrorCode.invalidRequest.rawValue })
    }

    @Test func `topics that are made, grown, deleted and looked up`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("a")
        var create = BrokerHarness.creation(of: "b", 1)
        create.topics = Array(repeating: create.topics[0], count: 9000)
        #expect(try harness.ask(create).topics.map(\.errorCode) == [ErrorCode.invalidRequest.rawValue])
        var more = CreatePartitionsRequest.CreatePartitionsTopic()
        (more.name, more.count, more.assignments) = ("a", 2, nil)
        var grow = CreatePartitionsRequest()
        (grow.topics, grow.timeoutMs) = (Array(repeating: more, count: times), 1000)
        #expect(try harness.ask(grow).results.map(\.errorCode) == [ErrorCode.invalidRequest.rawValue])
        var delete = DeleteTopicsRequest()
        (delete.topicNames, delete.timeoutMs) = (Array(repeating: "a", count: times), 1000)
        #expect(try harness.ask(delete, version: 5).responses.map(\.errorCode) == [ErrorCode.invalidRequest.rawValue])
        #expect(try harness.metadata(Array(repeating: "a", count: times)).topics.map(\.name) == ["a"])
        var asked = DescribeTopicPartitionsRequest.TopicRequest()
        asked.name = "a"
        var page = DescribeTopicPartitionsRequest()
        page.topics = Array(repeating: asked, count: times)
        #expect(try harness.ask(page).topics.map(\.name) == ["a"])
    }

    @Test func `partitions with their producers and their sizes`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("a", partitions: 2)
        var producers = DescribeProducersRequest.TopicRequest()
        (producers.name, producers.partitionIndexes) = ("a", Array(repeating: 1, count: times))
        var describe = DescribeProducersRequest()
        describe.topics = [producers, producers]
        #expect(try harness.ask(describe).topics.map { $0.partitions.map(\.partitionIndex) } == [[1], []])
        var sizes = DescribeLogDirsRequest()
        sizes.topics = (0..<Int32(times)).map { index in
            var topic = DescribeLogDirsRequest.DescribableLogDirTopic()
            (topic.topic, topic.partitions) = ("a", [index])
            return topic
        }
        let directory = try #require(try harness.ask(sizes).results.first)
        #expect(directory.topics.map { $0.partitions.map(\.partitionIndex) } == [[0, 1]])
    }

    @Test func `topics are described by what they have in common and what they have of their own`() throws {
        let harness = try BrokerHarness()
        func create(_ count: Int, validateOnly: Bool) throws -> CreateTopicsResponse {
            var request = BrokerHarness.creation(of: "", 1, validateOnly: validateOnly)
            request.topics = (0..<count).map { number in
                BrokerHarness.creation(of: "t\(number)", 1, number == 7 ? ["flush.ms": "7"] : [:]).topics[0]
            }
            return try harness.ask(request)
        }
        #expect(try create(5000, validateOnly: true).size(version: 7) < 5000 * 2000)
        let made = try create(20, validateOnly: false)
        #expect(made.topics.allSatisfy { $0.errorCode == 0 && $0.configs?.count == ConfigCatalogue.topic.names.count })
        let told = made.topics.filter { $0.configs?.contains { $0.name == "flush.ms" && $0.value == "7" } == true }
        #expect(told.map(\.name) == ["t7"])
        var describe = DescribeConfigsRequest()
        describe.resources = made.topics.map { resource(2, $0.name, ["flush.ms"]) }
        let values = try harness.ask(describe).results.map { $0.configs.first?.value }
        #expect(values.filter { $0 == "7" }.count == 1)
        #expect(values.filter { $0 == "9223372036854775807" }.count == 19)
    }
}
