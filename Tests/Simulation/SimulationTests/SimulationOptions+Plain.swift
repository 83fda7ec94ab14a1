@testable import Simulation

extension SimulationOptions {
    /// Keeps the cluster's size and timing, for a test that chooses its own clients and faults.
    mutating func dropFeatures() {
        (store.isEnabled, liveness.isEnabled, isSecured, usesSchemas, hasSeparateControllers) = (
            false, false, false, false, false
        )
        (workload.topics, workload.shares, properties) = (TopicOptions(), ShareOptions(), [:])
        (workload.kafka.workers, workload.kafka.transactors) = (0, 0)
    }
}
