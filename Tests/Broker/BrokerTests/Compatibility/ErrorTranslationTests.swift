import Messages
import Metadata
import Records
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime
@testable import Partitions

struct ErrorTranslationTests {
    /// A response, and the code in it that is replaced before a version.
    private struct Row {
        let apiKey: Int16
        let code: ErrorCode
        let check: () throws -> Void

        init<Request: RequestMessage>(
            _: Request.Type, _ field: WritableKeyPath<Request.Response, Int16>, _ code: ErrorCode,
            as replacement: ErrorCode, before first: Int16 = .max, upTo last: Int16 = .max,
            shape: @escaping (inout Request.Response) -> Void = { _ in }
        ) {
            (apiKey, self.code) = (Request.apiKey, code)
            check = {
                var response = Request.Response()
                shape(&response)
                for version in Request.validVersions where version <= last {
                    let context = RequestContext.of(apiKey: Request.apiKey, version: version)
                    for sent in [code, .none, .notCoordinator] {
                        response[keyPath: field] = sent.rawValue
                        let frame = EncodedResponse(response, for: context).frame
                        var at = version >= Request.flexibleFrom ? 9 : 8
                        let received = try Request.Response(frame.span.bytes, &at, version: version)[
                            keyPath: field]
                        let expected = sent == code && version < first ? replacement : sent
                        #expect(received == expected.rawValue, "\(Request.self) v\(version)")
                    }
                }
            }
        }
    }

    private static var rows: [Row] {
        let loading = ErrorCode.coordinatorLoadInProgress
        func oneOffset(_ response: inout TxnOffsetCommitResponse) {
            response.topics = [.init()]
            response.topics[0].partitions = [.init()]
        }
        return [
            Row(
                InitProducerIdRequest.self, \.errorCode, .producerFenced, as: .invalidProducerEpoch, before: 4
            ),
            Row(
                AddOffsetsToTxnRequest.self, \.errorCode, .producerFenced, as: .invalidProducerEpoch,
                before: 2),
            Row(EndTxnRequest.self, \.errorCode, .producerFenced, as: .invalidProducerEpoch, before: 2),
            Row(HeartbeatRequest.self, \.errorCode, loading, as: .none),
            Row(SyncGroupRequest.self, \.errorCode, loading, as: .rebalanceInProgress),
            Row(ListTransactionsRequest.self, \.errorCode, .coordinatorNotAvailable, as: loading),
            Row(UnregisterBrokerRequest.self, \.errorCode, .notController, as: .requestTimedOut),
            Row(
                TxnOffsetCommitRequest.self, \.topics[0].partitions[0].errorCode, loading,
                as: .coordinatorNotAvailable, before: 2, shape: oneOffset),
            Row(
                TxnOffsetCommitRequest.self, \.topics[0].partitions[0].errorCode, .transactionAbortable,
                as: .invalidTxnState, before: 4, shape: oneOffset),
            Row(
                DeleteTopicsRequest.self, \.responses[1].errorCode, .topicDeletionDisabled,
                as: .invalidRequest, before: 3
            ) { $0.responses = [.init(), .init()] },
            Row(
                AddPartitionsToTxnRequest.self,
                \.resultsByTopicV3AndBelow[0].resultsByPartition[0].partitionErrorCode, .producerFenced,
                as: .invalidProducerEpoch, before: 2, upTo: 3
            ) {
                $0.resultsByTopicV3AndBelow = [.init()]
                $0.resultsByTopicV3AndBelow[0].resultsByPartition = [.init()]
            },
            Row(
                ListOffsetsRequest.self, \.topics[0].partitions[0].errorCode, .offsetNotAvailable,
                as: .leaderNotAvailable, before: 5
            ) {
                $0.topics = [.init()]
                $0.topics[0].partitions = [.init()]
            },
            Row(
                MetadataRequest.self, \.topics[0].partitions[0].errorCode, .listenerNotFound,
                as: .leaderNotAvailable, before: 6
            ) {
                $0.topics = [.init()]
                $0.topics[0].partitions = [.init()]
            },
            Row(
                WriteTxnMarkersRequest.self, \.markers[0].topics[0].partitions[0].errorCode, loading,
                as: .notLeaderOrFollower
            ) {
                $0.markers = [.init()]
                $0.markers[0].topics = [.init()]
                $0.markers[0].topics[0].partitions = [.init()]
            },
        ]
    }

    @Test func `every rule takes effect in the response frame, in its versions only`() throws {
        let rows = Self.rows
        for row in rows { try row.check() }
        for rule in ErrorTranslation.rules where rule.api != .produce && rule.api != .fetch {
            #expect(rows.contains { $0.apiKey == rule.api.rawValue && $0.code == rule.code }, "\(rule)")
        }
    }

    @Test func `a Produce response has TRANSACTION_ABORTABLE from version 11`() {
        let codes = [10, 11].map { ErrorTranslation(.produce, version: $0).translate(.transactionAbortable) }
        #expect(codes == [.invalidTxnState, .transactionAbortable])
    }

    @Test(arguments: [0, 1])
    func `storage errors are translated at the leader and when forwarded`(broker: Int) throws {
        let cluster = PeeredBrokers()
        let topic = try cluster.addTopic("t")
        _ = topic.partition(0)?.takeOffline("failed")
        let client = cluster.connect(to: broker)
        let produced = try [3, 4].map {
            try cluster.ask(makeProduce(topic, makeBatch(["a"])), version: $0, to: broker, from: client)
        }
        let fetched = try [5, 6].map {
            try cluster.ask(makeFetch(topic, from: 0), version: $0, to: broker, from: client)
        }
        let expected = [ErrorCode.notLeaderOrFollower, .kafkaStorageError].map(\.rawValue)
        #expect(produced.map(\.responses[0].partitionResponses[0].errorCode) == expected)
        #expect(fetched.map(\.responses[0].partitions[0].errorCode) == expected)
    }
}
