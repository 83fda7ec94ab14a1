import Messages
import Metadata
import Testing
import Vocabulary

@testable import AdminAPIs
@testable import BrokerRuntime
@testable import Partitions

struct AuditTests {
    private let start = Instant(nanoseconds: 0)

    private func denial(of user: String, topic: String) -> Denial {
        let origin = RequestOrigin(
            kind: .client, principal: Principal("User:\(user)"), listener: "L", address: "::1",
            connection: nil)
        return Denial(of: .topic(.read, topic), to: origin, apiKey: 1)
    }

    @Test func `repeated denials are logged once, and counted when the interval ends`() throws {
        let broker = try SecuredBroker()
        let request = makeProduce(broker.topic("a"), makeBatch(["x"]))
        for _ in 0..<5 { _ = try broker.ask(request, as: "u") }
        #expect(broker.audit(.denial).map { $0["count"] } == ["1"])
        broker.harness.advance(milliseconds: DenialLog.intervalMs + 100)
        #expect(broker.audit(.denial).map { $0["count"] } == ["1", "4"])
        #expect(broker.harness.broker.config.authorizer?.denials.count == 5)
    }

    @Test func `a flood of denials neither fills the log nor hides another sender`() {
        let log = DenialLog()
        let flood = (0..<1000).flatMap { log.record(denial(of: "flood", topic: "t\($0)"), at: start) }
        #expect(flood.count == DenialLog.entriesPerSenderMax + 1)
        #expect(log.record(denial(of: "other", topic: "t"), at: start).map { $0["resource"] } == ["t"])
        let rest = log.flush(at: start.adding(milliseconds: DenialLog.intervalMs))
        #expect(rest.map { [$0["principal"], $0["count"]] } == [["User:flood", "899"]])
    }

    @Test func `many senders and long names take limited memory`() {
        let log = DenialLog()
        let count = DenialLog.entriesMax + 500
        var lines = log.record(denial(of: "first", topic: String(repeating: "n", count: 30_000)), at: start)
        lines += (1..<count).flatMap { log.record(denial(of: "u\($0)", topic: "t"), at: start) }
        #expect(lines.count == DenialLog.entriesMax + 1 && lines[0]["resource"]!.utf8.count < 600)
        lines += log.flush(at: start.adding(milliseconds: DenialLog.intervalMs))
        #expect(lines.reduce(0) { $0 + Int($1["count"]!)! } == count)
    }

    @Test func `a change is logged with its sender, its content and its outcome`() throws {
        let broker = try SecuredBroker()
        let before = broker.audit(.change).count
        _ = try broker.harness.createTopic("c", partitions: 2, configs: ["retention.ms": "5000"])
        _ = try broker.harness.createTopic("d", validateOnly: true)
        _ = try broker.harness.createTopic("c")
        _ = try broker.harness.alter(2, "c", [("segment.ms", 0, "7000"), ("retention.ms", 1, nil)])
        _ = try broker.harness.deleteTopic("c")
        let lines = broker.audit(.change).dropFirst(before)
        #expect(
            lines.allSatisfy {
                [$0["principal"], $0["peer"], $0["resource"]] == ["User:admin", "10.0.0.1", "c"]
            })
        let expected: [[String?]] = [
            ["CREATE", "create topic partitions=2 replication.factor=1 retention.ms=5000", "OK"],
            ["CREATE", "create topic partitions=1 replication.factor=1", "TOPIC_ALREADY_EXISTS"],
            ["ALTER_CONFIGS", "set segment.ms=7000, delete retention.ms", "OK"],
            ["DELETE", "delete topic", "OK"],
        ]
        #expect(lines.map { [$0["operation"], $0["change"], $0["outcome"]] } == expected)
    }

    @Test(arguments: ["ssl.key.password", "listener.name.x.ssl.keystore.password", "ssl.key.pasword"])
    func `a secret is not logged, even under a misspelled name`(name: String) throws {
        let broker = try SecuredBroker()
        _ = try broker.harness.alter(4, "1", [(name, 0, "hunter2")])
        #expect(broker.audit(.change).last?["change"] == "broker 1: set \(name)=[hidden]")
        #expect(!broker.harness.lines.contains { $0.fields.contains { $0.value.contains("hunter2") } })
    }

    @Test func `failed changes are limited for each sender, and counted after the interval`() throws {
        let broker = try SecuredBroker()
        let before = broker.audit(.change).count
        var request = DeleteTopicsRequest()
        for number in 1...50 as ClosedRange<UInt64> {
            var topic = DeleteTopicsRequest.DeleteTopicState()
            topic.topicId = TopicID(high: 9, low: number)
            request.topics.append(topic)
        }
        for _ in 0..<3 { _ = try broker.ask(request, as: "flood") }
        #expect(broker.audit(.change).count == before + FailedChangeLimit.perSenderMax)
        _ = try broker.ask(request, as: "other")
        #expect(broker.audit(.change).last?["principal"] == "User:other")
        broker.harness.advance(milliseconds: DenialLog.intervalMs)
        try broker.allow("u", .topic(.read))
        let summary = try #require(broker.audit(.change).first { $0["count"] != nil })
        #expect(summary["principal"] == "User:flood" && summary["count"] == "50")
    }

    @Test func `many senders of failed changes share one limit`() {
        let limit = FailedChangeLimit()
        var admitted = 0
        for index in 0..<1000 {
            let origin = RequestOrigin(
                kind: .client, principal: Principal("User:\(index)"), listener: "L", address: "::1",
                connection: nil)
            if limit.admit(AuditedSender(origin), at: start) { admitted += 1 }
        }
        #expect(admitted == FailedChangeLimit.sendersMax + FailedChangeLimit.perSenderMax)
        let lines = limit.takeSummaries(at: start.adding(milliseconds: DenialLog.intervalMs))
        #expect(lines.count == 1 && lines[0]["count"] == String(1000 - admitted))
    }

    @Test func `a topic that a failed request repeats is described once`() {
        var request = BrokerHarness.creation(of: "c", 1, ["retention.ms": "5000"])
        request.topics = Array(repeating: request.topics[0], count: 1000)
        let response = CreateTopicsHandler.errorResponse(to: request, .policyViolation, version: 7)
        #expect(CreateTopicsHandler.changes(request, response, version: 7).count == 1)
    }
}
