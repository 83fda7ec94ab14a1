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
        #expect(!plan.moves.isEmpty && plan.unmet.isEmpty)
    }
}
