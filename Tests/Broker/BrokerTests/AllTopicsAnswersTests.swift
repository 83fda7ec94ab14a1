import Messages
import Metadata
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime
@testable import ClusterAPIs
@testable import Partitions

/// Answers to requests for all topics are kept, and nobody can tell.
struct AllTopicsAnswersTests {
    private let all: MetadataRequest = {
        var request = MetadataRequest()
        request.topics = nil
        return request
    }()

    @Test func `an answer is made once for a topology, listener and form`() throws {
        var answers = AllTopicsAnswers()
        var made = 0
        let response = EncodedResponse(MetadataResponse(), for: .of(apiKey: MetadataRequest.apiKey, version: 9))
        func ask(_ form: AllTopicsAnswers.Form, _ topologyVersion: UInt64) {
            _ = answers.response(form, topologyVersion: topologyVersion) {
                made += 1
                return response
            }
        }
        var wide = all
        wide.includeTopicAuthorizedOperations = true
        let forms = try [(all, 9, "A"), (all, 8, "A"), (all, 9, "B"), (wide, 9, "A")].map { request, version, listener in
            try #require(AllTopicsAnswers.Form(request, version: version, listener: listener))
        }
        for _ in 0..<3 { for form in forms { ask(form, 1) } }
        #expect(made == 4)
        ask(forms[0], 2)
        #expect(made == 5)
        #expect(answers.byteCount == response.frame.count, "those of the topology before are gone")
    }

    @Test func `what is kept has a limit`() throws {
        var answers = AllTopicsAnswers()
        for version in 1...12 as ClosedRange<Int16> {
            let form = try #require(AllTopicsAnswers.Form(all, version: version, listener: "A"))
            let size = version == 6 ? AllTopicsAnswers.bytesMax + 1 : AllTopicsAnswers.bytesMax / 3
            var response = SyncGroupResponse()
            response.assignment = [UInt8](repeating: 0, count: size - 14)
            let encoded = EncodedResponse(response, for: .of(apiKey: SyncGroupRequest.apiKey, version: 0))
            #expect(answers.response(form, topologyVersion: 1) { encoded }.frame.count == size)
            #expect((1...AllTopicsAnswers.bytesMax).contains(answers.byteCount))
        }
    }

    @Test func `each answer carries its request's correlation ID`() {
        let harness = LoopHarness()
        let peer = harness.connect()
        for id in [7, 8] as [Int32] {
            harness.send(LoopHarness.frame(all, version: 9, correlationID: id), from: peer)
            harness.collect(peer)
            #expect(peer.received[4..<8] == [0, 0, 0, UInt8(id)])
            peer.received = []
        }
    }

    @Test func `a new topic is seen at once`() throws {
        let harness = LoopHarness()
        let peer = harness.connect()
        for _ in 0..<2 { #expect(try harness.ask(all, from: peer).topics.isEmpty) }
        harness.broker.topology.update { $0.image.replay(.topicCreated(TopicID(high: 1, low: 1), name: "t", at: 0), at: 0) }
        for _ in 0..<2 { #expect(try harness.ask(all, from: peer).topics.map(\.name) == ["t"]) }
    }
}
