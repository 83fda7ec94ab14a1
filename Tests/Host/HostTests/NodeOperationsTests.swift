import BrokerRuntime
import CLinux
import Glibc
import HTTPServing
import Logging
import MetadataLog
import Platform
import Quorum
import Testing
import Vocabulary

@testable import Host
@testable import Server

/// `/ready` and offline recovery, on real sockets and files.
@Suite(.serialized) struct NodeOperationsTests {
    private let directory = TemporaryDirectory()

    private func voters(_ count: Int) throws -> [BrokerSettings] {
        let ports = (0..<count).map { _ in TestPorts.reserve() }
        let list = zip(1..., ports).map { "\($0)@127.0.0.1:\($1)" }.joined(separator: ",")
        let all = try zip(1..., ports).map { id, port in
            try settings(
                "node.id=\(id)", "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:\(port)",
                "controller.listener.names=CONTROLLER", "controller.quorum.voters=\(list)",
                "http.listener=127.0.0.1:0", "log.dirs=\(directory.path)/\(id)", "num.network.threads=1",
                "controller.quorum.election.timeout.ms=300", "controller.quorum.restart.wait.ms=0")
        }
        var generator = SystemRandomNumberGenerator()
        _ = try StorageFormat().run(all.map { .init(file: "\($0.nodeID)", settings: $0) }, using: &generator)
        return all
    }

    private func settings(_ assignments: String...) throws -> BrokerSettings {
        var properties = Properties()
        for assignment in assignments { properties.override(assignment) }
        return try BrokerSettings(properties)
    }

    private func launch(_ settings: BrokerSettings) throws -> Node {
        try Node(settings, logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    }

    private func get(_ node: Node, _ path: String) throws -> String {
        let client = try TestClient(port: node.httpListener!.port)
        try client.send(Array("GET \(path) HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n".utf8))
        return String(decoding: try client.receive(1_000_000), as: UTF8.self)
    }

    private func awaitReadiness(of node: Node, containing text: String) throws {
        for _ in 0..<2000 {
            if try get(node, "/ready").contains(text) { return }
            usleep(10_000)
        }
        Issue.record("\(try get(node, "/ready")) lacks \(text)")
    }

    private func refusal(_ settings: BrokerSettings) -> String {
        #expect(throws: StartError.self) { _ = try OfflineRecovery(settings) }?.description ?? ""
    }

    @Test func `readiness follows the quorum and liveness does not`() throws {
        let settings = try voters(2)
        let first = try launch(settings[0])
        defer { first.stop(graceMs: 100) }
        let starting = try get(first, "/ready")
        #expect(
            starting.hasPrefix("HTTP/1.1 503 ") && starting.contains("\"starting\"")
                && starting.contains("no_quorum"))
        #expect(try get(first, "/health").contains("\"status\":\"starting\""))
        let second = try launch(settings[1])
        for node in [first, second] { #expect(try node.waitUntilReady()) }
        try awaitReadiness(of: first, containing: "HTTP/1.1 200 ")
        #expect(try get(first, "/metrics").contains("\ncluster_metadata_version 23\n"))

        let now = SystemClock.instant()
        let stalled = ReadinessReport(
            first.broker, phase: .ready, loopsRanAt: now.adding(milliseconds: -3000), now: now)
        #expect(String(decoding: stalled.response.body, as: UTF8.self).contains("\"stalled\""))
        #expect(!ReadinessReport(first.broker, phase: .stopping, loopsRanAt: now, now: now).isReady)

        second.stop(graceMs: 100)
        try awaitReadiness(of: first, containing: "no_quorum")
        #expect(try get(first, "/health").hasPrefix("HTTP/1.1 200 "))
        #expect(try get(first, "/metrics").contains("\nbroker_ready 0\n"))
    }

    @Test func `recovery is refused until the broker is stopped and the majority is gone`() throws {
        let settings = try voters(3)
        let nodes = try settings.map(launch)
        for node in nodes { #expect(try node.waitUntilReady()) }
        #expect(refusal(settings[0]).contains("is in use"))
        nodes[0].stop(graceMs: 100)
        #expect(refusal(settings[0]).contains("2 of the 3 voters still accept connections"))
        nodes[1].stop(graceMs: 100)
        #expect(try OfflineRecovery(settings[0]).reachableVoters.map(\.id) == [3])
        nodes[2].stop(graceMs: 100)
        try OfflineRecovery(settings[0]).apply()
        let survivor = try launch(settings[0])
        defer { survivor.stop(graceMs: 100) }
        #expect(try survivor.waitUntilReady())
        try awaitReadiness(of: survivor, containing: "HTTP/1.1 200 ")
    }

    @Test func `recovery does not create a missing log directory`() throws {
        let path = "\(directory.path)/missing"
        #expect(refusal(try settings("log.dirs=\(path)")).contains("not a formatted log directory"))
        #expect(access(path, F_OK) != 0)
    }

    @Test func `the election safety properties are read and validated`() throws {
        let quorum = try settings(
            "controller.quorum.restart.wait.ms=7", "leader.election.wait.ms=9",
            "controller.quorum.trust.local.log=true"
        ).broker.quorum
        #expect(quorum.restartWaitMs == 7 && quorum.electionWaitMs == 9 && quorum.trustsLocalLog)
        for name in [
            "controller.quorum.restart.wait.ms", "leader.election.wait.ms", "log.truncated.retention.ms",
        ] {
            #expect(throws: SettingsProblems.self) { try settings("\(name)=-1") }
        }
    }
}
