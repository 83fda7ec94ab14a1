import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct MissingPartitionTests {
    private let harness: BrokerHarness

    init() throws { harness = try BrokerHarness() }

    /// The error code of every partition API; Produce and Fetch by topic name and by topic id.
    private func codes(_ topic: Topic, _ index: Int32) throws -> [Int16] {
        var codes: [Int16] = []
        for version in [12, 13] as [Int16] {
            let produce = makeProduce(topic, makeBatch(["a"]), partition: index)
            codes.append(
                try harness.ask(produce, version: version).responses[0].partitionResponses[0].errorCode)
            let fetch = makeFetch(topic, index, from: 0)
            codes.append(try harness.ask(fetch, version: version).responses[0].partitions[0].errorCode)
        }
        codes.append(try harness.ask(makeListOffsets(topic.name, [index])).topics[0].partitions[0].errorCode)
        let deletion = makeDeleteRecords(topic.name, index, before: 0)
        codes.append(try harness.ask(deletion).topics[0].partitions[0].errorCode)

        var epochs = OffsetForLeaderEpochRequest()
        epochs.topics = [.init()]
        (epochs.topics[0].topic, epochs.topics[0].partitions) = (topic.name, [.init()])
        epochs.topics[0].partitions[0].partition = index
        codes.append(try harness.ask(epochs).topics[0].partitions[0].errorCode)

        var producers = DescribeProducersRequest()
        producers.topics = [.init()]
        (producers.topics[0].name, producers.topics[0].partitionIndexes) = (topic.name, [index])
        codes.append(try harness.ask(producers).topics[0].partitions[0].errorCode)

        var marker = WriteTxnMarkersRequest.WritableTxnMarker()
        marker.topics = [.init()]
        (marker.topics[0].name, marker.topics[0].partitionIndexes) = (topic.name, [index])
        var markers = WriteTxnMarkersRequest()
        markers.markers = [marker]
        codes.append(try harness.ask(markers).markers[0].topics[0].partitions[0].errorCode)
        return codes
    }

    @Test func `markers past the limit are rejected, also under a very long topic name`() throws {
        let name = String(repeating: "\u{212A}", count: 10_000)
        #expect(TopicName.repaired(name).exact == name.exact)
        var marker = WriteTxnMarkersRequest.WritableTxnMarker()
        marker.topics = [.init()]
        (marker.topics[0].name, marker.topics[0].partitionIndexes) = (name, Array(0..<10_500))
        var request = WriteTxnMarkersRequest()
        request.markers = [marker]
        let codes = try harness.ask(request).markers[0].topics[0].partitions.map(\.errorCode)
        #expect(codes.count == 10_500)
        #expect(Set(codes[..<10_000]) == [ErrorCode.unknownTopicOrPartition.rawValue])
        #expect(Set(codes[10_000...]) == [ErrorCode.policyViolation.rawValue])
    }

    /// - Parameter published: how many of the two partitions the data loops know of; nil: not even the topic.
    @Test(arguments: [2, 1, nil] as [Int?])
    func `a partition is unknown only if the cluster does not have it`(published: Int?) throws {
        try harness.createTopic("t", partitions: 2)
        let topic = try #require(harness.broker.topology.current().topic(named: "t"))
        harness.broker.topology.update { topology in
            guard let published else { return topology.remove(topic) }
            let absent = [Partition?](repeating: nil, count: published)
            topology.insert(Topic(name: "t", id: topic.id, config: topic.config, partitions: absent))
        }
        for index in [-1, 1, 2] as [Int32] {
            let expected = index == 1 ? ErrorCode.notLeaderOrFollower : .unknownTopicOrPartition
            let found = try codes(topic, index)
            #expect(found == Array(repeating: expected.rawValue, count: found.count))
        }
    }
}
