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
            options.workload.compaction.policies = [.compactDelete]
            options.workload.compaction.adminPauseMs = 250
            options.workload.compaction.retentionMs = 2500
            options.workload.compaction.segmentMs = 200
            options.workload.compaction.deleteRetentionMs = 100
            options.workload.compaction.transactionalProducers = 3
            options.faults.absenceMs = 1500...2500
            options.faultyMs = 10_000
            let result = Simulation(seed: seed, options: options).run()
            try #require(result.failure == nil, "seed \(seed)")
            let coverage = try #require(result.compaction[.compactDelete])
            missing = CompactionEvent.allCases.filter { coverage[$0] == 0 }
        }
        #expect(missing == [])
    }

    @Test func `a third of the seeds have compacted topics, together with every kind of fault`() {
        let runs = (1...600).map { SimulationOptions(seed: $0) }.filter(\.workload.compaction.isEnabled)
        #expect(runs.count == 200)
        #expect(Set(runs.flatMap(\.faults.kinds)) == Set(FaultOptions.Kind.allCases))
        #expect(Set(runs.flatMap(\.faults.operations.faults)) == Set(OperatorFault.allCases))
    }
}
