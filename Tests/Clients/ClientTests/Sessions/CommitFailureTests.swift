import Client
import Testing
import Vocabulary

@testable import ClientSessions

/// Starts with two announced partitions, manual commits, and offset 0 committed in both.
final class CommitFailureTests {
    private let places = [0, 1].map { TopicPartition(topic: "t", partition: $0) }
    private let cluster = ModelCluster(partitions: 2)
    private let session: ConsumerSession
    private var now = Instant(nanoseconds: 0)

    init() throws {
        var settings = ConsumerSettings(topics: [])
        settings.group = ConsumerSettings.Group(name: "g", memberID: "m")
        settings.group?.commitsAutomatically = false
        settings.reportsRebalances = true
        session = ConsumerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]), settings, at: now)
        for log in cluster.logs { log.committed = ReadPosition(offset: 0) }
        session.assign(Set(places))
        try settle()
        #expect(session.partitions.nextRebalance()?.kind == .assigned)
        session.partitions.finishRebalance()
    }

    private func settle() throws {
        now = now.adding(milliseconds: 1000)
        try cluster.run(session.step(.woke, at: now), at: now)
        for _ in 0..<30 {
            _ = try cluster.exchangeFrames(at: now) { link, frame in
                let effects = frame.map { session.receive($0.span.bytes, on: link, at: now) }
                try cluster.run(effects ?? session.step(.opened(link), at: now), at: now)
            }
        }
    }

    private func commits(refusal: ErrorCode? = nil) throws -> Bool {
        var outcome: Bool?
        cluster.refusal = refusal
        session.commit(nil, at: now) { outcome = (try? $0.get()) != nil }
        try settle()
        return try #require(outcome as Bool?)
    }

    @Test(arguments: [false, true])
    func `an unknown topic fails commits only until its revocation`(isRevoked: Bool) throws {
        session.partitions.seek(places[0], to: .offset(0))
        if isRevoked { session.assign([places[1]]) }
        #expect(session.partitions.nextRebalance()?.kind == (isRevoked ? .revoked : nil))
        let outcomes = try (0..<3).map { _ in try commits(refusal: .unknownTopicId) }
        #expect(outcomes.first == false && outcomes.last == isRevoked)
    }

    @Test func `the renewal of an unknown topic's offset fails no commit`() throws {
        session.partitions.requireRenewal()
        #expect(try commits(refusal: .unknownTopicId) && cluster.refusal == nil)
    }

    @Test(arguments: [false, true])
    func `another error does not hide a dropped seek`(failsFirst: Bool) throws {
        for place in places { session.partitions.seek(place, to: .offset(0)) }
        session.assign([places[1]])
        session.partitions.dropRevoked()
        if failsFirst { #expect(try !commits(refusal: .groupAuthorizationFailed)) }
        #expect(try [commits(), commits()] == [false, true])
    }
}
