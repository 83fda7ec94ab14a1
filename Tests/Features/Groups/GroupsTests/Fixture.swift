import Coordinators
import Messages
import Metadata
import Testing
import Vocabulary
import Wire

@testable import Groups

/// One shard, its clock, and clients that call it.
final class Fixture {
    var shard: GroupShard
    var log: [CoordinatorRecord] = []
    private(set) var now = Moment(instant: Instant(nanoseconds: 0), timestamp: 1_700_000_000_000)
    /// Of the wall clock, in milliseconds: it may jump.
    var clockOffset: Int64 = 0
    private var lastCaller: UInt64 = 0
    private var answers: [UInt64: any Message] = [:]
    private let settings: GroupSettings
    let memory = MemoryAccount()

    init(_ change: (inout GroupSettings) -> Void = { _ in }) {
        var settings = GroupSettings()
        settings.initialRebalanceDelayMs = 0
        change(&settings)
        self.settings = settings
        shard = GroupShard(settings, memory, image: ClusterImage(), now: now, seed: 1)
        shard.wake()
    }

    func settle() {
        for var lookUp in shard.takeLookUps() {
            while lookUp.step() {}
            shard.found(lookUp)
        }
        log += shard.takeRecords()
        for answer in shard.takeAnswers() {
            switch answer.message {
            case .join(let response): answers[answer.caller.id] = response
            case .sync(let response): answers[answer.caller.id] = response
            }
        }
    }

    func sleep(ms: Int64) {
        let end = now.instant.adding(milliseconds: ms)
        while let next = shard.nextDeadline, next <= end { go(to: max(next, now.instant)) }
        go(to: end)
    }

    private func go(to instant: Instant) {
        now = Moment(instant: instant, timestamp: Timestamp(milliseconds: 1_700_000_000_000 + clockOffset + instant.nanoseconds / 1_000_000))
        shard.turn(to: now)
        shard.advance()
        settle()
    }

    func makeTopic(_ name: String, _ id: TopicID, _ partitions: Int32) {
        let state = PartitionState(replicas: [1], directories: [.zero], isr: [1], leader: 1)
        shard.image.replay(
            [.topicCreated(id, name: name, at: now.timestamp)]
                + (0..<partitions).map { .partitionCreated(TopicIDPartition(topic: id, partition: $0), state) },
            at: shard.image.lastOffset + 1)
    }

    /// Another broker takes over, with what the log says.
    func failOver() throws {
        let next = GroupShard(settings, memory, image: shard.image, now: now, seed: 2)
        for record in log { try next.replay(record) }
        while next.prepare() {}
        next.wake()
        shard = next
    }

    private func caller(_ version: Int16, _ client: String = "c") -> Caller {
        lastCaller += 1
        return Caller(id: lastCaller, version: version, clientID: client, host: "/127.0.0.1")
    }

    /// - Returns: the request's number, for `answer`.
    func join(
        _ member: String = "", version: Int16 = 3, instance: String? = nil, type: String = "consumer", protocols: [String] = ["range"], metadata: [UInt8] = [],
        rebalanceMs: Int32 = 10_000
    ) -> UInt64 {
        var request = JoinGroupRequest()
        (request.groupId, request.memberId, request.groupInstanceId, request.protocolType) = ("g", member, instance, type)
        (request.sessionTimeoutMs, request.rebalanceTimeoutMs) = (10_000, rebalanceMs)
        request.protocols = protocols.map { name in
            var one = JoinGroupRequest.JoinGroupRequestProtocol()
            (one.name, one.metadata) = (name, metadata)
            return one
        }
        let caller = caller(version)
        shard.join(request, caller)
        settle()
        return caller.id
    }

    func sync(_ member: String, _ generation: Int32, _ assignments: [String: [UInt8]] = [:], instance: String? = nil) -> UInt64 {
        var request = SyncGroupRequest()
        (request.groupId, request.memberId, request.generationId, request.groupInstanceId) = ("g", member, generation, instance)
        request.assignments = assignments.map { id, bytes in
            var one = SyncGroupRequest.SyncGroupRequestAssignment()
            (one.memberId, one.assignment) = (id, bytes)
            return one
        }
        let caller = caller(3)
        shard.sync(request, caller)
        settle()
        return caller.id
    }

    func heartbeat(_ member: String, _ generation: Int32) -> ErrorCode {
        var request = HeartbeatRequest()
        (request.groupId, request.memberId, request.generationId) = ("g", member, generation)
        defer { settle() }
        return ErrorCode(rawValue: shard.heartbeat(request).errorCode)!
    }

    func leave(_ member: String) -> ErrorCode {
        var request = LeaveGroupRequest()
        (request.groupId, request.memberId) = ("g", member)
        defer { settle() }
        return ErrorCode(rawValue: shard.leave(request, version: 1).errorCode)!
    }

    func answer<Answer: Message>(_ id: UInt64, _ type: Answer.Type = Answer.self) -> Answer? { answers[id] as? Answer }
    func joined(_ id: UInt64) -> JoinGroupResponse? { answer(id) }
    func synced(_ id: UInt64) -> SyncGroupResponse? { answer(id) }
    func isWaiting(_ id: UInt64) -> Bool { answers[id] == nil }
}
