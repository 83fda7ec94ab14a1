import Metadata
package import Vocabulary

extension ClusterModel {
    /// A broker whose replicas would not fit on the others.
    ///
    /// A plan for each broker would take too long in a large cluster. So this tries only the one with the most space,
    /// whose loss takes away the most replicas and room together.
    package func unrepairableLoss(diskMaxPercent: Int) -> (broker: BrokerID, unmet: UnmetGoal)? {
        func size(of broker: Broker) -> Int64 {
            broker.directories.reduce(0) { $0 + min($1.capacity ?? 0, 1 << 50) }
        }
        let used = brokers.filter { $0.directories.contains { $0.storedBytes > 0 } }
        guard let largest = used.max(by: { size(of: $0) < size(of: $1) }) else { return nil }
        var scope = PlanScope(.drain(largest.id))
        scope.diskMaxPercent = diskMaxPercent
        return BalancePlan(self, scope).unmet.first(where: \.lacksSpace).map { (largest.id, $0) }
    }
}
