import Testing
import Vocabulary

@testable import Client

struct PendingAcknowledgementsTests {
    private let partition = SharePartitionID(topic: .zero, index: 0)
    private let deadline = Instant(nanoseconds: 1000)
    private var pending = PendingAcknowledgements()

    private mutating func add(_ kind: ShareAcknowledgement.Kind, _ offsets: Int64...) {
        for offset in offsets {
            pending.add(ShareAcknowledgement(kind, offset...offset, in: partition), deadline: deadline)
        }
    }

    /// Sends one request, and returns what it carried.
    private mutating func send(_ error: ErrorCode? = nil) -> [String] {
        let sent = pending.take { _ in true }
        pending.complete(sent, error: error.map { .broker($0, nil) })
        return sent.map { "\($0.value.kind) \($0.value.offsets.lowerBound)" }
    }

    private mutating func results() -> [String] {
        pending.takeResults().map { "\($0.offsets.lowerBound) \($1?.description ?? "confirmed")" }
    }

    @Test mutating func oneLostLockDoesNotFailTheOtherAcknowledgements() {
        add(.accept, 2, 1)
        #expect(send(.invalidRecordState) == ["accept 1", "accept 2"])
        #expect(send(.invalidRecordState) == ["accept 1"])
        #expect(send() == ["accept 2"])
        #expect(results() == ["1 INVALID_RECORD_STATE", "2 confirmed"])
    }

    @Test mutating func aLeaderChangeIsRetriedUntilTheDeadline() {
        add(.reject, 1)
        #expect(send(.notLeaderOrFollower) == ["reject 1"])
        #expect(send(.shareSessionNotFound) == ["reject 1"])
        #expect(results().isEmpty)
        pending.expire(at: deadline, view: ClusterView())
        #expect(results() == ["1 SHARE_SESSION_NOT_FOUND"])
    }

    @Test mutating func aRefundGoesFirstAndItsRefusalFailsNothingElse() {
        add(.accept, 1)
        add(.refund, 2, 3)
        add(.release, 2)
        #expect(send(.invalidRequest) == ["refund 2", "refund 3"])
        #expect(send() == ["accept 1", "release 2"])
    }

    @Test mutating func aResultReplacesTheRenewalOfItsRecord() {
        add(.renew, 1, 2)
        let inFlight = pending.take { _ in true }
        add(.renew, 3)
        add(.accept, 1, 3)
        pending.complete(inFlight, error: .timedOut)
        #expect(send() == ["accept 1", "renew 2", "accept 3"])
    }

    @Test mutating func anAcknowledgementDoesNotApplyToALaterDeliveryOfItsRecord() {
        add(.release, 1, 2)
        let place = TopicPartition(topic: "tasks", partition: 0)
        pending.discard(
            supersededBy: ShareDelivery(
                partition: partition, acquired: [.init(offsets: 1...1, deliveryCount: 2)],
                chunk: FetchedChunk(place: place, bytes: [], from: 1, before: nil, highWatermark: 0),
                lockMs: 1000))
        #expect(send() == ["release 2"])
        #expect(results() == ["1 INVALID_RECORD_STATE", "2 confirmed"])
    }
}
