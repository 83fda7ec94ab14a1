import Consensus
import Peers
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Quorum

struct LeadershipTransferTests {
    /// Requests a transfer at `broker`, and returns what the operator is told.
    private func transfer(_ cluster: QuorumHarness, at broker: Int, to target: Int?) -> [String] {
        cluster[broker].handle(.admin(id: 7, .transferLeadership(to: target.map { BrokerID(Int32($0)) })))
        cluster.run(milliseconds: 8000)
        return cluster.adminResults.map {
            switch $0 {
            case .success(let text): text
            case .failure(let refusal): refusal.message
            }
        }
    }

    private func leader(_ cluster: QuorumHarness) throws -> Int {
        try #require(cluster.running.firstIndex { $0.isLeader })
    }

    /// The arguments count brokers from the old leader.
    @Test(arguments: [0, 1, 2], [nil, 1, 2] as [Int?])
    func `a transfer succeeds whichever broker receives the request`(receiver: Int, target: Int?) throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, 2, runningForMs: 5000)
        let old = try leader(cluster)
        let wanted = target.map { (old + $0) % 3 }
        #expect(transfer(cluster, at: (old + receiver) % 3, to: wanted) == ["Done."])
        let new = try leader(cluster)
        #expect(new != old && new == (wanted ?? new))
    }

    @Test(arguments: [0, 1, 2])
    func `a transfer that is requested before the first election succeeds`(receiver: Int) throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, 2, runningForMs: 0)
        #expect(transfer(cluster, at: receiver, to: nil) == ["Done."])
    }

    @Test func `a transfer to a stopped voter fails`() throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, 2, runningForMs: 5000)
        let old = try leader(cluster)
        cluster.paused = (old + 2) % 3
        let results = transfer(cluster, at: (old + 1) % 3, to: cluster.paused)
        #expect(results.map { $0.contains("timed out") } == [true])
    }

    @Test func `the only voter says that there is no other`() throws {
        let cluster = try QuorumHarness(initialVoters: 1)
        try cluster.start(0, runningForMs: 5000)
        #expect(transfer(cluster, at: 0, to: nil).map { $0.contains("no other voter") } == [true])
    }

    @Test(arguments: [1, 3, nil] as [Int32?])
    func `an abandoned transfer fails unless its target leads`(leader: Int32?) {
        var pending = PendingTransfers()
        let start = Instant(nanoseconds: 0)
        pending.begin(7, from: 1, to: 2)
        #expect(pending.end(7, .notLeader, at: start) == nil)
        #expect(pending.takeResult(leader: nil, at: start) == nil)
        let late = start.adding(milliseconds: 5000)
        let ended = pending.takeResult(leader: leader.map { BrokerID($0) }, at: late)
        #expect(throws: AdminRefusal.self) { try ended?.result.get() }
        #expect(pending.nextDeadline == nil)
    }
}
