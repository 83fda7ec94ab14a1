import Metadata
import Testing
import Vocabulary

@testable import Controller

/// Every triple of logs with up to three records, of which the first two belong to members.
struct LogOrderTests {
    /// The epoch of each record. As in real logs, an epoch always begins after the same records.
    private static let logs: [[Int32]] = [
        [], [0], [0, 0], [0, 1], [0, 1, 1], [0, 0, 2], [0, 3], [0, 1, 4],
    ]
    private static let triples = logs.flatMap { a in logs.flatMap { b in logs.map { [a, b, $0] } } }

    private let cluster: Cluster
    private let state: PartitionState

    init() throws {
        var cluster = try Cluster.replicated()
        for id: BrokerID in [3, 2, 1] { try cluster.fence(id) }
        try cluster.restart(1, 2, 3)
        var state = try cluster.partition("t")
        state.leaderEpoch = 5
        (self.cluster, self.state) = (cluster, state)
        try #require(state.eligibleLeaders == [1, 2])
    }

    private func evidence(_ logs: [[Int32]], committed: Int = 0) throws -> [ReplicaEvidence] {
        let key = try cluster.key("t")
        var (evidence, rules) = (
            ElectionEvidence(), Controller.RulesByTopic(cluster.controller.configs, restartedUnclean: nil)
        )
        for (broker, log) in zip(cluster.image.brokersByID, logs) {
            let ends = Dictionary(zip(log, Int64(1)...), uniquingKeysWith: max).sorted(by: >)
            let report = LogReport(
                partition: key, leaderEpoch: state.leaderEpoch, condition: .lostCache,
                end: Offset(Int64(log.count)),
                highWatermark: broker.id == 3 ? Offset(Int64(committed)) : 0,
                epochs: ends.map { .init(epoch: LeaderEpoch($0.key), end: Offset($0.value)) })
            evidence.add(report, from: broker, at: Instant(nanoseconds: 0), waitMs: 0)
        }
        return evidence.entries(of: key, state, in: cluster.image).map {
            ReplicaEvidence($0.broker, $0, of: state, rules[key.topic], in: cluster.image)
        }
    }

    private func best(_ replicas: [ReplicaEvidence], of logs: [[Int32]]) -> [Int32] {
        logs[
            Int(LogOrder(replicas, of: state, trustsOnlyMembers: false).best(of: replicas)!.broker.value) - 1]
    }

    @Test func `the order of the reports does not matter`() throws {
        for logs in Self.triples {
            let replicas = try evidence(logs)
            let winners = [[0, 1, 2], [2, 1, 0], [1, 2, 0]].map { best($0.map { replicas[$0] }, of: logs) }
            #expect(Set(winners).count == 1, "\(logs)")
        }
    }

    @Test func `of logs that do not diverge, the longest wins`() throws {
        for logs in Self.triples {
            let longest = logs.max { $0.count < $1.count }!
            if logs.allSatisfy(longest.starts(with:)) {
                #expect(best(try evidence(logs), of: logs) == longest)
            }
        }
    }

    @Test func `the winner has what a replica knows to be committed`() throws {
        for logs in Self.triples where !logs[2].isEmpty {
            #expect(
                best(try evidence(logs, committed: logs[2].count), of: logs).starts(with: logs[2]), "\(logs)")
        }
    }

    @Test func `without such knowledge, the winner has all that the members agree on`() throws {
        for logs in Self.triples {
            let longer = logs[0].count < logs[1].count ? logs[1] : logs[0]
            let common = zip(logs[0], logs[1]).prefix { $0 == $1 }.map(\.0)
            let agreed = common.count == min(logs[0].count, logs[1].count) ? longer : common
            #expect(best(try evidence(logs), of: logs).starts(with: agreed), "\(logs)")
        }
    }
}
