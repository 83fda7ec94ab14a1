import Simulation
import Testing

struct CompactionWorkloadTests {
    /// Any change to the broker changes what a seed does, so this takes the first seed that has everything.
    @Test func `one partition goes through every feature in one run`() throws {
        var missing = CompactionEvent.allCases
        for seed in 1...10 as ClosedRange<UInt64> where !missing.isEmpty {
            var options = SimulationOptions(seed: seed)
            options.minimize()
            options.enableCompaction()
            options.workload.topics.keyedPolicies = [.compactDelete]
            options.workload.topics.operatorPauseMs = 250
            options.workload.topics.retentionMs = 2500
            options.workload.topics.segmentMs = 200
            options.workload.topics.deleteRetentionMs = 100
            options.workload.topics.transactionalProducers = 3
            options.faults.absenceMs = 1500...2500
            options.faultyMs = 10_000
            let result = Simulation(seed: seed, options: options).run()
            try #require(result.failure == nil, "seed \(seed)")
            let coverage = result.compaction
            missing = CompactionEvent.allCases.filter { coverage[$0] == 0 }
        }
        #expect(missing == [])
    }
}
