import BalancePlanner
import Glibc
import Metadata
import Testing

/// MEASURE=1000000 MODULES=Balancing swift test -c release -Xswiftc -enable-testing --filter PlanningTimeTests
@Suite(.enabled(if: getenv("MEASURE") != nil, "a benchmark; set MEASURE=1000000 to run it"))
struct PlanningTimeTests {
    @Test func `a large cluster has grown`() {
        let count = getenv("MEASURE").flatMap { Int(String(cString: $0)) } ?? 1_000_000
        let model = ClusterModel.grown(seed: 2, topics: count / 180, rackSize: 45...45)
        let start = ContinuousClock.now
        let plan = BalancePlan(model, PlanScope(.rebalance))
        print(
            "\(model.brokers.count) brokers, \(model.partitions.count) partitions:",
            "\(plan.moves.count) moves in \(ContinuousClock.now - start)")
        // One new broker's disk is too small for its share of each topic.
        #expect(plan.unmet.allSatisfy { $0.goal == .topicSpread })
        let (result, ideal) = (model.after(plan), model.idealBytes)
        let excess = ideal.map { Double(result.bytes(on: $0.key)) / Double($0.value) }.max()!
        let necessary = ideal.reduce(0) { $0 + max(0, $1.value - model.bytes(on: $1.key)) }
        let copied = Double(plan.bytes) / Double(necessary)
        print("fullest broker / its ideal: \(excess); copied / necessary bytes: \(copied)")
        #expect(excess <= 1.1 && copied <= 1.3)
        #expect(result.plan().moves.count == 0)
    }
}
