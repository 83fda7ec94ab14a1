import BrokerCore
import Messages
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// Behind one address for all brokers any of them serves every partition (`request.forwarding`).
struct ForwardingTests {
    private func produceEverywhere(_ topic: Topic, _ value: String, acks: Int16 = -1) -> ProduceRequest {
        var request = makeProduce(topic, makeBatch([value + "0"]), acks: acks)
        for index in 1...2 {
            let more = makeProduce(topic, makeBatch([value + "\(index)"]), partition: Int32(index))
            request.topicData[0].partitionData += more.topicData[0].partitionData
        }
        return request
    }

    private func fetchEverywhere(_ topic: Topic, from offset: Int64 = 0, maxWaitMs: Int32 = 0) -> FetchRequest {
        var request = makeFetch(topic, from: offset, maxWaitMs: maxWaitMs)
        for index in 1...2 {
            request.topics[0].partitions += makeFetch(topic, Int32(index), from: offset).topics[0].partitions
        }
        return request
    }

    /// Each partition's records, `0:a`, or its error.
    private func contents(_ response: FetchResponse) throws -> [Int32: String] {
        var found: [Int32: String] = [:]
        for part in response.responses.flatMap(\.partitions) {
            let error = ErrorCode(rawValue: part.errorCode)!
            found[part.partitionIndex] =
                error == .none ? try values(part.records).joined(separator: " ") : "\(error)"
        }
        return found
    }

    @Test(arguments: [3, 8, 9, 12, 13] as [Int16])
    func `one request writes to the partitions of all brokers, through any`(version: Int16) throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        for broker in 0..<3 {
            let client = cluster.connect(to: broker)
            let answer = try cluster.ask(produceEverywhere(topic, "v"), version: version, to: broker, from: client)
            let parts = answer.responses[0].partitionResponses
            #expect(parts.map(\.index) == [0, 1, 2])
            #expect(parts.map(\.errorCode) == [0, 0, 0])
            #expect(parts.map(\.baseOffset) == Array(repeating: Int64(broker), count: 3))
        }
        #expect((0..<3).map { cluster.logEnd(topic, $0) } == [3, 3, 3])
    }

    @Test(arguments: [4, 11, 12, 13, 18] as [Int16])
    func `one request reads the partitions of all brokers, through any`(version: Int16) throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        _ = try cluster.ask(produceEverywhere(topic, "v"), to: 0, from: cluster.connect(to: 0))
        for broker in 0..<3 {
            let answer = try cluster.ask(
                fetchEverywhere(topic), version: version, to: broker, from: cluster.connect(to: broker))
            #expect(try contents(answer) == [0: "0:v0", 1: "0:v1", 2: "0:v2"])
            #expect(answer.responses[0].partitions.map(\.highWatermark) == [1, 1, 1])
        }
    }

    @Test func `a full response reports no error for the partitions that were not forwarded`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        _ = try cluster.ask(produceEverywhere(topic, "v"), to: 0, from: cluster.connect(to: 0))
        var request = fetchEverywhere(topic)
        request.maxBytes = 1
        let response = try cluster.ask(request, to: 0, from: cluster.connect(to: 0))
        #expect(try contents(response) == [0: "0:v0", 1: "", 2: ""])
        #expect(response.responses[0].partitions.map(\.highWatermark) == [1, -1, -1])
    }

    @Test func `a fetch waits at the leader and is answered when something comes`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let reader = cluster.connect(to: 0)
        cluster.send(makeFetch(topic, 1, from: 0, maxWaitMs: 500), to: 0, from: reader)
        cluster.advance(milliseconds: 300)
        #expect(try cluster.answer(to: FetchRequest.self, by: 0, from: reader) == nil)
        _ = try cluster.ask(makeProduce(topic, makeBatch(["a"]), partition: 1), to: 2, from: cluster.connect(to: 2))
        let answer = try #require(try cluster.answer(to: FetchRequest.self, by: 0, from: reader))
        #expect(try contents(answer) == [1: "0:a"])
    }

    @Test func `a fetch that finds nothing ends when its client said`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let reader = cluster.connect(to: 0)
        cluster.send(fetchEverywhere(topic, maxWaitMs: 500), to: 0, from: reader)
        cluster.advance(milliseconds: 499)
        #expect(try cluster.answer(to: FetchRequest.self, by: 0, from: reader) == nil)
        cluster.advance(milliseconds: 2)
        let answer = try #require(try cluster.answer(to: FetchRequest.self, by: 0, from: reader))
        #expect(try contents(answer) == [0: "", 1: "", 2: ""])
    }

    @Test(arguments: 0..<3)
    func `the first partition with something ends the wait for all`(partition: Int) throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let reader = cluster.connect(to: 0)
        for round in 0..<3 as Range<Int64> {
            var request = fetchEverywhere(topic, maxWaitMs: 500)
            request.topics[0].partitions[partition].fetchOffset = round
            cluster.send(request, to: 0, from: reader)
            #expect(try cluster.answer(to: FetchRequest.self, by: 0, from: reader) == nil)
            _ = try cluster.ask(
                makeProduce(topic, makeBatch(["a"]), partition: Int32(partition)), to: partition,
                from: cluster.connect(to: partition))
            let answer = try #require(try cluster.answer(to: FetchRequest.self, by: 0, from: reader))
            var expected: [Int32: String] = [0: "", 1: "", 2: ""]
            expected[Int32(partition)] = "\(round):a"
            #expect(try contents(answer) == expected)
        }
    }

    @Test func `a session goes on reading what other brokers lead`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let reader = cluster.connect(to: 0)
        var first = fetchEverywhere(topic)
        first.sessionEpoch = 0
        let session = try cluster.ask(first, to: 0, from: reader).sessionId
        #expect(session != 0)
        var next = FetchRequest()
        (next.sessionId, next.minBytes) = (session, 1)
        for epoch in 1...3 as ClosedRange<Int32> {
            next.sessionEpoch = epoch
            let quiet = try cluster.ask(next, to: 0, from: reader)
            #expect(quiet.responses.isEmpty || epoch > 1)
            if epoch == 1 { _ = try cluster.ask(produceEverywhere(topic, "v"), to: 1, from: cluster.connect(to: 1)) }
            if epoch == 2 { #expect(try contents(quiet) == [0: "0:v0", 1: "0:v1", 2: "0:v2"]) }
        }
    }

    @Test func `offsets and epochs are asked of the leaders`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        _ = try cluster.ask(produceEverywhere(topic, "v"), to: 0, from: cluster.connect(to: 0))
        for broker in 0..<3 {
            var data = ListOffsetsRequest.ListOffsetsTopic()
            data.name = "t"
            data.partitions = (0..<4 as Range<Int32>).map { index in
                var part = ListOffsetsRequest.ListOffsetsPartition()
                (part.partitionIndex, part.timestamp) = (index, index == 1 ? 0 : -1)
                return part
            }
            var request = ListOffsetsRequest()
            request.replicaId = -1
            request.topics = [data]
            let parts = try cluster.ask(request, to: broker, from: cluster.connect(to: broker)).topics[0].partitions
            #expect(parts.map(\.offset) == [1, 0, 1, -1])
            #expect(parts[3].errorCode == ErrorCode.unknownTopicOrPartition.rawValue)

            var epochs = OffsetForLeaderEpochRequest.OffsetForLeaderTopic()
            epochs.topic = "t"
            epochs.partitions = (0..<3 as Range<Int32>).map { index in
                var part = OffsetForLeaderEpochRequest.OffsetForLeaderPartition()
                part.partition = index
                return part
            }
            var question = OffsetForLeaderEpochRequest()
            question.topics = [epochs]
            let ends = try cluster.ask(question, to: broker, from: cluster.connect(to: broker)).topics[0].partitions
            #expect(ends.map(\.endOffset) == [1, 1, 1])
        }
    }

    @Test func `a leader that is gone is no leader, and one that does not answer may have written`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 0)
        cluster.down = [1]
        func produced() throws -> [ErrorCode?] {
            let answer = try cluster.ask(produceEverywhere(topic, "v"), to: 0, from: client)
            return answer.responses[0].partitionResponses.map { ErrorCode(rawValue: $0.errorCode) }
        }
        #expect(try produced() == [ErrorCode.none, .notLeaderOrFollower, ErrorCode.none])
        cluster.send(makeFetch(topic, 1, from: 0, maxWaitMs: 500), to: 0, from: client)
        cluster.advance(milliseconds: 50)  // The next attempt has to wait.
        let fetched = try #require(try cluster.answer(to: FetchRequest.self, by: 0, from: client))
        #expect(try contents(fetched) == [1: "\(ErrorCode.notLeaderOrFollower)"])

        cluster.down = []
        cluster.harnesses[2].holdsSyncs = true
        cluster.send(makeProduce(topic, makeBatch(["b"]), partition: 2), to: 0, from: client)
        #expect(try cluster.answer(to: ProduceRequest.self, by: 0, from: client) == nil)
        cluster.kill(2)
        let lost = try #require(try cluster.answer(to: ProduceRequest.self, by: 0, from: client))
        #expect(lost.responses[0].partitionResponses[0].errorCode == ErrorCode.requestTimedOut.rawValue)
    }

    @Test func `what a broker asks for is not passed on again`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let peer = cluster.connect(to: 0)
        var hello = ApiVersionsRequest()
        (hello.clientSoftwareName, hello.clientSoftwareVersion) = (PeerClient<Int>.softwareName, "1")
        _ = try cluster.ask(hello, to: 0, from: peer)
        let answer = try cluster.ask(produceEverywhere(topic, "v"), to: 0, from: peer)
        let refused = ErrorCode.notLeaderOrFollower.rawValue
        #expect(answer.responses[0].partitionResponses.map(\.errorCode) == [0, refused, refused])
        #expect(cluster.dialCount == 0)
    }

    @Test func `requests are passed on only where clients need it, or where it is asked for`() throws {
        for (setting, listener, isForwarded) in [
            (RequestForwarding.auto, "PLAINTEXT", true), (.auto, "INTERNAL", false), (.always, "INTERNAL", true),
            (.never, "PLAINTEXT", false),
        ] {
            let cluster = PeeredBrokers { $0.requestForwarding = setting }
            let topic = try cluster.addTopic("t")
            let harness = cluster.harnesses[0]
            let client = harness.adopt(harness.loops[0].open(listener: listener, peer: "10.1.1.1", now: harness.now))
            let answer = try cluster.ask(makeProduce(topic, makeBatch(["a"]), partition: 1), to: 0, from: client)
            let error = isForwarded ? ErrorCode.none : .notLeaderOrFollower
            #expect(answer.responses[0].partitionResponses[0].errorCode == error.rawValue, "\(setting) \(listener)")
        }
    }

    @Test func `without an address of its own a broker cannot be reached, and the error says what to do`() throws {
        let cluster = PeeredBrokers(hasInternal: false)
        let topic = try cluster.addTopic("t")
        let request = makeProduce(topic, makeBatch(["a"]), partition: 1)
        let part = try cluster.ask(request, to: 0, from: cluster.connect(to: 0)).responses[0].partitionResponses[0]
        #expect(part.errorCode == ErrorCode.notLeaderOrFollower.rawValue)
        #expect(part.errorMessage?.contains("inter.broker.listener.name") ?? false)
        #expect(cluster.dialCount == 0)
    }

    @Test func `who wants no answer learns of a refusal by the connection's end`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 0)
        cluster.send(makeProduce(topic, makeBatch(["a"]), partition: 1, acks: 0), to: 0, from: client)
        #expect(cluster.logEnd(topic, 1) == 1)
        #expect(!client.connection.isClosing)
        #expect(!client.connection.hasRepliesOutstanding)
        var bad = makeBatch(["b"])
        bad[bad.count - 1] ^= 1
        cluster.send(makeProduce(topic, bad, partition: 1, acks: 0), to: 0, from: client)
        #expect(client.connection.isClosing)
        #expect(cluster.logEnd(topic, 1) == 1)
    }

    @Test func `requests in a row reach the leader in their order`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 0)
        var bytes: [UInt8] = []
        for sequence in 0..<5 as Range<Int32> {
            let batch = makeBatch(["\(sequence)"], producerID: 7, epoch: 0, sequence: sequence)
            bytes += LoopHarness.frame(makeProduce(topic, batch, partition: 2), version: 13, correlationID: sequence)
        }
        cluster.harnesses[0].send(bytes, from: client)
        cluster.settle()
        for sequence in 0..<5 as Range<Int64> {
            let answer = try #require(try cluster.answer(to: ProduceRequest.self, version: 13, by: 0, from: client))
            #expect(answer.responses[0].partitionResponses[0].errorCode == 0)
            #expect(answer.responses[0].partitionResponses[0].baseOffset == sequence)
        }
    }

    @Test func `a client that leaves takes its connections to the leaders along`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 0)
        cluster.send(fetchEverywhere(topic, maxWaitMs: 60_000), to: 0, from: client)
        #expect(cluster.connectionsBetween == 2)
        cluster.harnesses[0].loops[0].closed(client.connection)
        cluster.settle()
        #expect(cluster.connectionsBetween == 0)
    }

    @Test func `a client that produces faster than the leader takes it is read no further`() throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        let client = cluster.connect(to: 0)
        cluster.isCut = true
        let batch = makeBatch([String(repeating: "x", count: 600_000)])
        for _ in 0..<4 { cluster.send(makeProduce(topic, batch, partition: 1), to: 0, from: client) }
        #expect(client.unread.count > 1_000_000)
        #expect(client.connection.hasRequestElsewhere)
        cluster.isCut = false
        cluster.settle()
        #expect(client.unread.isEmpty)
        #expect(cluster.logEnd(topic, 1) == 4)
        #expect(client.connection.bytesAtPeers == 0)
    }
}
